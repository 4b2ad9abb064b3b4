/* store/disk/neighbour.c: looking for an influxd by the files that it has open while it runs. */
#include "store/disk/neighbour.h"

#include "base/alloc.h"
#include "base/num.h"
#include "format/influx_wal.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

struct search {
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_err *err;
};

/* Returns TSM_OK to go on. */
typedef int visit_fn(struct search *s, const char *path);

/* Visits the entries of a folder. One that is missing, or may not be listed, has none. */
static int each_entry(struct search *s, const char *folder, visit_fn *visit)
{
    struct tsm_names names;
    int rc = TSM_OK;
    if (tsm_fs_list(s->fs, folder, &names, NULL) != TSM_OK)
        return TSM_OK;
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        char *path = tsm_path_join(folder, names.names[i]);
        rc = visit(s, path);
        tsm_free(path);
    }
    tsm_names_release(&names);
    return rc;
}

static int ask(struct search *s, const char *folder, const char *name)
{
    char who[128];
    char *path = tsm_path_join(folder, name);
    int found = s->fs->writer ? s->fs->writer(s->fs->ctx, path, "influxd", who, sizeof who) : 0;
    tsm_free(path);
    if (found <= 0)
        return TSM_OK;
    return tsm_err_set(s->err, TSM_ELOCKED, "%s: in use by %s: stop it first", s->dir, who);
}

/* The log of a shard. influxd writes to the newest segment. */
static int ask_log(struct search *s, const char *folder)
{
    struct tsm_names names;
    const char *newest = NULL;
    uint32_t last = 0, number;
    if (tsm_fs_list(s->fs, folder, &names, NULL) != TSM_OK)
        return TSM_OK;
    for (size_t i = 0; i < names.n; i++) {
        if (!tsm_influx_wal_name(tsm_str_of(names.names[i]), &number) || (newest && number < last))
            continue;
        newest = names.names[i];
        last = number;
    }
    int rc = newest ? ask(s, folder, newest) : TSM_OK;
    tsm_names_release(&names);
    return rc;
}

/* The logs of a policy: of the newest shards, as points come in there. A directory may have
 * thousands. */
static int ask_logs(struct search *s, const char *policy)
{
    enum { NEWEST = 8 };
    struct tsm_names names;
    uint64_t below = UINT64_MAX, id;
    int rc = TSM_OK;
    if (tsm_fs_list(s->fs, policy, &names, NULL) != TSM_OK)
        return TSM_OK;
    for (int i = 0; i < NEWEST && rc == TSM_OK && below > 0; i++) {
        const char *newest = NULL;
        uint64_t last = 0;
        for (size_t j = 0; j < names.n; j++) {
            if (!tsm_parse_uint(tsm_str_of(names.names[j]), &id) || id >= below || id <= last)
                continue;
            newest = names.names[j];
            last = id;
        }
        char *log = newest ? tsm_path_join(policy, newest) : NULL;
        if (log)
            rc = ask_log(s, log);
        tsm_free(log);
        below = last;
    }
    tsm_names_release(&names);
    return rc;
}

/* A database, by its folder in DIR/data. Its series file has eight parts, of which influxd has the
 * last segment open each. */
static int ask_database(struct search *s, const char *database)
{
    struct tsm_names names = {0};
    char *part = tsm_path_join(database, "_series/00");
    int rc = tsm_fs_list(s->fs, part, &names, NULL);
    const char *last = NULL;
    for (size_t i = 0; i < names.n; i++) /* beside them may be "index" or "@eaDir" */
        if (!names.names[i][strspn(names.names[i], "0123456789abcdef")])
            last = names.names[i];
    if (rc == TSM_OK && last) {
        rc = ask(s, part, last);
    } else { /* of a version before 1.5, or none of influxd's */
        char *logs = tsm_path_join(s->dir, "wal"),
             *log = tsm_path_join(logs, strrchr(database, '/') + 1);
        rc = each_entry(s, log, ask_logs);
        tsm_free(log);
        tsm_free(logs);
    }
    tsm_names_release(&names);
    tsm_free(part);
    return rc;
}

int tsm_neighbour_check(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    struct search s = {fs, dir, err};
    char *data = tsm_path_join(dir, "data");
    int rc = each_entry(&s, data, ask_database);
    tsm_free(data);
    return rc;
}
