/* cli/env_filters.c: finds the options that select data and have their value from a variable. */
#include "cli/env_filters.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"
#include "cli/option_value.h"
#include "meta/meta_db.h"
#include "store/read/sources.h"
#include "base/banned.h"

static const char selecting[] = "database rp shard start end";

/* The text of a variable that has given the option its value; else NULL. */
static const char *given_by(const struct tsm_option *o, const char *variable)
{
    const char *text = variable ? tsm_given(getenv(variable)) : NULL;
    uint64_t n;
    if (text && o->kind == TSM_OPT_COUNT)
        return tsm_parse_uint(tsm_str_of(text), &n) && n == *(uint64_t *)o->value ? text : NULL;
    return text && *(const char **)o->value == text ? text : NULL;
}

/* $TSM_DB holds only for data directories and servers. */
static bool may_have_others(const char *operand, const char *database)
{
    struct tsm_meta m;
    if (!tsm_is_data_dir(&tsm_fs_posix, operand))
        return strncmp(operand, "http", 4) == 0 && strstr(operand, "://");
    bool others = tsm_meta_load(&tsm_fs_posix, operand, &m, NULL) != TSM_OK;
    for (size_t i = 0; !others && i < m.ndatabases; i++)
        others = !tsm_str_eq(m.databases[i].name, tsm_str_of(database));
    tsm_meta_release(&m);
    return others;
}

void tsm_warn_env_filters(const struct tsm_program *p, const char *const *operands, size_t n)
{
    for (const struct tsm_option *o = p->options; o < p->options + p->noptions; o++) {
        if (!tsm_is_word(selecting, o->name))
            continue;
        char *own = tsm_option_variable(p, o->name);
        const char *shared = given_by(o, o->env), *text = given_by(o, own);
        for (size_t i = 0; shared && !text && i < n; i++)
            text = may_have_others(operands[i], shared) ? shared : NULL;
        if (text)
            tsm_complain(p, "%s=%s in the environment limits this run; other data is left out",
                         shared ? o->env : own, text);
        tsm_free(own);
    }
}
