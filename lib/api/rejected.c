/* api/rejected.c: a member of a JSON object. */
#include "api/rejected.h"

#include <jansson.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "result/cell_text.h"
#include "base/banned.h"

enum { ANSWER_MOST = 60 << 10 }; /* clients keep so many bytes of an error */

static int compare(const void *x, const void *y)
{
    const struct tsm_rejected *a = x, *b = y;
    return (a->point > b->point) - (a->point < b->point);
}

void tsm_rejected_sort(struct tsm_rejected *list, size_t n)
{
    tsm_sort(list, n, sizeof *list, compare);
}

/* Puts a member at the end of the answer, unless that is no JSON object or would be too long. */
static void add_member(struct tsm_buf *answer, struct tsm_buf *member)
{
    size_t end = answer->len && answer->data[0] == '{' ? answer->len : 0;
    while (end && answer->data[end - 1] != '}')
        end--;
    tsm_buf_puts(member, "}\n");
    if (end && end + member->len < ANSWER_MOST) {
        answer->len = end - 1;
        tsm_buf_str(answer, tsm_buf_view(member));
    }
    tsm_buf_release(member);
}

void tsm_rejected_advise(const char *advice, struct tsm_buf *answer)
{
    struct tsm_buf out = {0};
    tsm_buf_puts(&out, ",\"hint\":");
    tsm_json_string(&out, tsm_str_of(advice));
    add_member(answer, &out);
}

void tsm_rejected_print(const struct tsm_rejected *list, size_t n, struct tsm_buf *answer)
{
    struct tsm_buf out = {0};
    struct tsm_str cause = {0};
    tsm_buf_puts(&out, ",\"rejected\":[");
    for (size_t i = 0; i < n && out.len < ANSWER_MOST; i++) {
        tsm_buf_printf(&out, "%s[%u", i ? "," : "", list[i].point);
        if (!i || !tsm_str_eq(list[i].cause, cause)) {
            cause = list[i].cause;
            tsm_buf_byte(&out, ',');
            tsm_json_string(&out, cause);
        }
        tsm_buf_byte(&out, ']');
    }
    tsm_buf_byte(&out, ']');
    add_member(answer, &out);
}

size_t tsm_rejected_parse(struct tsm_str answer, struct tsm_arena *a, struct tsm_rejected **list)
{
    json_t *root = json_loadb(answer.p, answer.n, 0, NULL);
    const json_t *member = json_object_get(root, "rejected");
    size_t n = json_array_size(member);
    struct tsm_str cause = {0};
    *list = n ? tsm_realloc_array(NULL, n, sizeof **list) : NULL;
    for (size_t i = 0; i < n; i++) {
        const json_t *pair = json_array_get(member, i), *text = json_array_get(pair, 1);
        json_int_t point = json_integer_value(json_array_get(pair, 0));
        if (json_is_string(text))
            cause = tsm_arena_str(a, tsm_str(json_string_value(text), json_string_length(text)));
        (*list)[i] = (struct tsm_rejected){(uint32_t)point, cause};
    }
    json_decref(root);
    return n;
}
