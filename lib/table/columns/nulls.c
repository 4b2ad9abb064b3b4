/* table/columns/nulls.c: words for "no value". Case does not count. */
#include <strings.h>

#include "table/table.h"
#include "base/banned.h"

/* Those from "NA" to "no data" are TSM_CSV_PLAIN_NULLS. */
static const char *const null_words[] = {
    "NaN",  "-NaN",      "NULL",        "N/A",    "#N/A", "#NV",     "<NA>",
    "NaT",  "\\N",       "unavailable", "NA",     "None", "unknown", "n.a.",
    "nil",  "missing",   "no data",     "-",      "--",   "---",     "?",
    "----", "--.-",      ".",           "..",     "***",  "[N/A]",   "[Not Supported]",
    "n/e",  "undefined", "#DIV/0!",     "#VALUE!"};
enum { NULL_WORDS = sizeof null_words / sizeof *null_words };
static_assert(NULL_WORDS <= 32, "each has a bit");

static int usual_null(struct tsm_str cell)
{
    if (cell.n && cell.p[cell.n - 1] >= '0' && cell.p[cell.n - 1] <= '9')
        return -1;
    for (int i = 0; i < NULL_WORDS && cell.n; i++)
        if ((cell.p[0] | 0x20) == (null_words[i][0] | 0x20) && strlen(null_words[i]) == cell.n &&
            strncasecmp(cell.p, null_words[i], cell.n) == 0)
            return i;
    return -1;
}

/* -999 also stands for -999.0 and -999,0. */
static bool is_given_null(const struct tsm_csv *csv, struct tsm_str cell)
{
    size_t n = cell.n;
    while (csv->nnulls && n && cell.p[n - 1] == '0')
        n--;
    n = n > 1 && n + 3 != cell.n && (cell.p[n - 1] | 2) == '.' ? n - 1 : cell.n;
    for (size_t i = 0; i < csv->nnulls; i++) {
        struct tsm_str word = csv->nulls[i];
        if (word.n && (word.n == cell.n || word.n == n) && strncasecmp(cell.p, word.p, word.n) == 0)
            return true;
    }
    return false;
}

bool tsm_csv_is_null(const struct tsm_csv *csv, struct tsm_str cell)
{
    return is_given_null(csv, cell) || usual_null(cell) >= 0;
}

unsigned tsm_csv_null_bit(const struct tsm_csv *csv, struct tsm_str cell)
{
    int word = is_given_null(csv, cell) ? -1 : usual_null(cell);
    return word >= 0 ? 1u << word : 0;
}

void tsm_csv_nulls_seen(const struct tsm_csv *csv, struct tsm_buf *out)
{
    for (int i = 0; i < NULL_WORDS; i++)
        if (csv->nulls_seen >> i & 1)
            tsm_buf_printf(out, "%s%s", out->len ? "," : "", null_words[i]);
}
