/* tsm-inspect/selection.h: the series and times that export and diff read. */
#ifndef TSM_CMD_INSPECT_SELECTION_H
#define TSM_CMD_INSPECT_SELECTION_H

#include "base/names.h"
#include "store/read/shard.h"

struct tsm_selection {
    const char *measurement, *where; /* the texts of the options, or NULL if not given */
    int64_t tmin, tmax;              /* the selected time range, inclusive */
    bool strong;                     /* a server must first catch up with its group */
    struct tsm_regex *pattern;       /* the compiled `measurement`, or NULL for a plain name */
    struct tsm_ast *tree;
    struct tsm_expr *tags;    /* the condition without its times, or NULL */
    struct tsm_buf condition; /* `tags` as InfluxQL text, for servers */
    /* `names` has the condition's names without ::tag; `found` has the ones seen as tag keys. */
    struct tsm_name_set names, found;
};

/* Parses s->measurement and s->where, and narrows s's time range. Release s even on an error. */
int tsm_selection_parse(struct tsm_selection *s, struct tsm_err *err);
void tsm_selection_release(struct tsm_selection *s);
/* Returns 1 if the measurement is selected, else 0; TSM_EUSAGE if --where names this field. */
int tsm_selection_wants(const struct tsm_selection *s, struct tsm_str measurement,
                        struct tsm_str field, struct tsm_err *err);
void tsm_selection_note_tag(struct tsm_selection *s, struct tsm_str key);
/* Hides the keys that s rejects or that another group owns, and records tags in s->found. */
int tsm_selection_apply(struct tsm_selection *s, struct tsm_shard *shard, struct tsm_err *err);
/* Returns TSM_ENOTFOUND if a name in the condition was never seen as a tag key. */
int tsm_selection_check_tags(const struct tsm_selection *s, struct tsm_err *err);

#endif
