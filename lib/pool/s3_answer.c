/* pool/s3_answer.c: finds elements in XML. The answers are flat enough for that: no element that we
 * read has attributes, and only Contents has others in it. */
#include "pool/s3_answer.h"

#include <stdio.h>
#include <string.h>

#include "base/num.h"
#include "base/time.h"
#include "pool/pool_impl.h"
#include "base/banned.h"

/* What stands between <name> and </name>. *xml becomes what follows. */
static bool next_element(struct tsm_str *xml, const char *name, struct tsm_str *content)
{
    char open[40], close[40];
    size_t n = (size_t)snprintf(open, sizeof open, "<%s>", name);
    snprintf(close, sizeof close, "</%s>", name);
    const char *from = xml->n ? memmem(xml->p, xml->n, open, n) : NULL;
    if (!from)
        return false;
    from += n;
    const char *end = xml->p + xml->n, *to = memmem(from, (size_t)(end - from), close, n + 1);
    if (!to)
        return false;
    *content = tsm_str(from, (size_t)(to - from));
    *xml = tsm_str(to + n + 1, (size_t)(end - to) - n - 1);
    return true;
}

/* Appends text with &amp; and the like replaced. Numbers of characters above 127 stay as they are:
 * no name of ours has any. */
static void decode(struct tsm_str text, struct tsm_buf *out)
{
    static const struct {
        const char *entity;
        char c;
    } entities[] = {{"&amp;", '&'},   {"&lt;", '<'},  {"&gt;", '>'},   {"&quot;", '"'},
                    {"&apos;", '\''}, {"&#34;", '"'}, {"&#39;", '\''}, {"&#x2F;", '/'}};
    while (text.n) {
        size_t n = 1;
        char c = text.p[0];
        for (size_t i = 0; c == '&' && n == 1 && i < sizeof entities / sizeof *entities; i++)
            if (tsm_str_starts(text, tsm_str_of(entities[i].entity))) {
                n = strlen(entities[i].entity);
                c = entities[i].c;
                break;
            }
        tsm_buf_byte(out, (uint8_t)c);
        text = tsm_str(text.p + n, text.n - n);
    }
}

bool tsm_s3_element(struct tsm_str xml, const char *name, struct tsm_buf *text)
{
    struct tsm_str content;
    tsm_buf_reset(text);
    if (!next_element(&xml, name, &content))
        return false;
    decode(content, text);
    return true;
}

static bool has(struct tsm_str xml, const char *text)
{
    return xml.n && memmem(xml.p, xml.n, text, strlen(text));
}

bool tsm_s3_is_error(struct tsm_str xml)
{
    return has(xml, "<Error>") || has(xml, "<Error ");
}

bool tsm_s3_error_is_passing(struct tsm_str xml)
{
    static const char *const codes[] = {"ConditionalRequestConflict",
                                        "IncompleteBody",
                                        "InternalError",
                                        "OperationAborted",
                                        "RequestLimitExceeded",
                                        "RequestTimeout",
                                        "ServiceUnavailable",
                                        "SlowDown",
                                        "Throttling"};
    struct tsm_str code;
    if (!next_element(&xml, "Code", &code))
        return false;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (tsm_str_starts(code, tsm_str_of(codes[i]))) /* as SlowDownWrite */
            return true;
    return false;
}

bool tsm_s3_list_is_cut(struct tsm_str xml)
{
    struct tsm_str rest = xml, content;
    uint64_t objects = 0, promised;
    if (tsm_s3_is_error(xml))
        return tsm_s3_error_is_passing(xml);
    if (!has(xml, "</ListBucketResult>")) /* other documents are wrong, not cut */
        return has(xml, "<ListBucketResult") || !has(xml, "</");
    while (next_element(&rest, "Contents", &content))
        objects++;
    return has(rest, "<Contents>") || (next_element(&xml, "KeyCount", &content) &&
                                       tsm_parse_uint(content, &promised) && objects < promised);
}

/* GLACIER_IR is read at once, in spite of its name. */
static bool is_archive(struct tsm_str storage_class)
{
    return tsm_str_eq(storage_class, TSM_STR("GLACIER")) ||
           tsm_str_eq(storage_class, TSM_STR("DEEP_ARCHIVE"));
}

int tsm_s3_read_list(struct tsm_str xml, struct tsm_pool_entries *out, struct tsm_buf *more,
                     struct tsm_err *err)
{
    struct tsm_str rest = xml, object;
    struct tsm_buf text = {0}, name = {0};
    bool good = has(xml, "<ListBucketResult") && !tsm_s3_is_error(xml) && !tsm_s3_list_is_cut(xml);
    while (good && next_element(&rest, "Contents", &object)) {
        uint64_t size = 0;
        int64_t time = 0;
        good = tsm_s3_element(object, "Key", &name) && tsm_s3_element(object, "Size", &text) &&
               tsm_parse_uint(tsm_buf_view(&text), &size) &&
               tsm_s3_element(object, "LastModified", &text) &&
               tsm_parse_time(tsm_buf_view(&text), &time);
        if (!good)
            break;
        tsm_pool_add_entry(out, tsm_buf_view(&name), size, time);
        out->items[out->n - 1].archived = tsm_s3_element(object, "StorageClass", &text) &&
                                          is_archive(tsm_buf_view(&text));
    }
    /* A listing ends only where it says so. */
    tsm_s3_element(xml, "IsTruncated", &text);
    if (tsm_str_eq(tsm_buf_view(&text), TSM_STR("false")))
        tsm_buf_reset(&text);
    else
        good = good && tsm_s3_element(xml, "NextContinuationToken", &text) && text.len &&
               !tsm_str_eq(tsm_buf_view(&text), tsm_buf_view(more));
    tsm_buf_reset(more);
    tsm_buf_str(more, tsm_buf_view(&text));
    tsm_buf_release(&text);
    tsm_buf_release(&name);
    return good ? TSM_OK : tsm_err_set(err, TSM_ECORRUPT, "the answer is no list of objects");
}
