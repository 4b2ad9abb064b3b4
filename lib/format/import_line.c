/* format/import_line.c: reading and writing the comments that say where points belong. */
#include "format/import_line.h"

#include "base/banned.h"

#define DATABASE "# CONTEXT-DATABASE:"
#define POLICY "# CONTEXT-RETENTION-POLICY:"
#define QUOTE "\\\""

static struct tsm_str trim(struct tsm_str s)
{
    while (s.n && (s.p[0] == ' ' || s.p[0] == '\t'))
        s = tsm_str(s.p + 1, s.n - 1);
    while (s.n && (s.p[s.n - 1] == ' ' || s.p[s.n - 1] == '\t' || s.p[s.n - 1] == '\r'))
        s.n--;
    return s;
}

/* The name for which the text after the colon stands. */
static struct tsm_str read_name(struct tsm_str s)
{
    const struct tsm_str quote = TSM_STR(QUOTE);
    s = trim(s);
    bool quoted = s.n >= 2 * quote.n && tsm_str_starts(s, quote) &&
                  tsm_str_eq(tsm_str(s.p + s.n - quote.n, quote.n), quote);
    return quoted ? tsm_str(s.p + quote.n, s.n - 2 * quote.n) : s;
}

enum tsm_import_line tsm_import_line(struct tsm_str line, struct tsm_str *name)
{
    static const struct {
        struct tsm_str head;
        enum tsm_import_line kind;
    } heads[] = {
        {{DATABASE, sizeof DATABASE - 1}, TSM_IMPORT_DATABASE},
        {{POLICY, sizeof POLICY - 1}, TSM_IMPORT_POLICY},
        {{"# DDL", 5}, TSM_IMPORT_STATEMENTS},
        {{"# DML", 5}, TSM_IMPORT_POINTS},
    };
    for (size_t i = 0; i < sizeof heads / sizeof *heads; i++) {
        if (!tsm_str_starts(line, heads[i].head))
            continue;
        *name = read_name(tsm_str(line.p + heads[i].head.n, line.n - heads[i].head.n));
        return heads[i].kind;
    }
    return TSM_IMPORT_NONE;
}

void tsm_import_line_add(struct tsm_buf *out, enum tsm_import_line kind, const char *gap,
                         struct tsm_str name)
{
    const char *quote = read_name(name).n == name.n ? "" : QUOTE;
    tsm_buf_printf(out, "%s%s%s", kind == TSM_IMPORT_DATABASE ? DATABASE : POLICY, gap, quote);
    tsm_buf_str(out, name);
    tsm_buf_printf(out, "%s\n", quote);
}
