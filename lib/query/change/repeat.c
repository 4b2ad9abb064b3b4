/* query/change/repeat.c: compares the texts of continuous queries in one spelling. */
#include "query/change/repeat.h"

#include <strings.h>

#include "influxql/parser.h"

#include "base/banned.h"

/* A text that does not parse stays as it is. */
static void respell(struct tsm_buf *out, struct tsm_str text,
                    void (*print)(struct tsm_buf *out, const struct tsm_statement *st))
{
    struct tsm_ast ast;
    if (tsm_parse_query(text, &ast, NULL) == TSM_OK && ast.nstatements == 1)
        print(out, ast.statements);
    else
        tsm_buf_str(out, text);
    tsm_ast_release(&ast);
}

/* As in influxd, the case of letters does not count. */
static bool same(struct tsm_str a, struct tsm_str b)
{
    struct tsm_buf x = {0}, y = {0};
    respell(&x, a, tsm_statement_print_again);
    respell(&y, b, tsm_statement_print_again);
    bool is = strcasecmp(tsm_buf_cstr(&x), tsm_buf_cstr(&y)) == 0;
    tsm_buf_release(&x);
    tsm_buf_release(&y);
    return is;
}

const struct tsm_continuous *tsm_continuous_repeated(const struct tsm_meta *m,
                                                     const struct tsm_continuous_clauses *c,
                                                     struct tsm_str text, bool *rounded)
{
    const struct tsm_database *db = tsm_meta_database(m, c->database);
    const struct tsm_continuous *old = NULL;
    for (size_t i = 0; db && i < db->ncontinuous && !old; i++)
        if (tsm_str_eq(db->continuous[i].name, c->name))
            old = &db->continuous[i];
    *rounded = false;
    if (!old || same(old->query, text))
        return old;
    struct tsm_buf older = {0};
    respell(&older, text, tsm_statement_print);
    *rounded = same(old->query, tsm_buf_view(&older));
    tsm_buf_release(&older);
    return *rounded ? old : NULL;
}
