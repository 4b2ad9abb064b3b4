/*
 * store/engine/engine_stop.c: stops a shard whose logged points cannot be replayed at startup.
 *
 * A stopped shard is not read, as its files lack points. Nor is it flushed: at the next start the
 * old log would override the newer files. All other shards keep working.
 */
#include "store/engine/engine_impl.h"

#include "base/alloc.h"
#include "format/influx_wal.h"
#include "format/wal.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

bool tsm_engine_may_have_log(struct tsm_engine *e, const struct tsm_engine_policy *p, uint64_t id)
{
    char *dir = tsm_path_wal(e->dir, p->db, p->rp, id);
    struct tsm_names names = {0};
    struct tsm_fs_stat st;
    bool there, may = tsm_fs_look(e->fs, dir, &st, &there, NULL) != TSM_OK;
    if (there && st.is_dir)
        may = tsm_fs_list(e->fs, dir, &names, NULL) != TSM_OK;
    for (size_t i = 0; i < names.n && !may; i++)
        may = tsm_influx_wal_name(tsm_str_of(names.names[i]), NULL) ||
              tsm_wal_name_parse(tsm_str_of(names.names[i]), NULL);
    tsm_names_release(&names);
    tsm_free(dir);
    return may;
}

static void publish(struct tsm_engine *e, struct tsm_engine_stop *s)
{
    s->next = atomic_load(&e->stops);
    atomic_store(&e->stops, s);
    if (e->warn)
        e->warn(e->warn_ctx, s->cause.msg);
}

void tsm_engine_add_stop(struct tsm_engine *e, const struct tsm_engine_policy *p,
                         const struct tsm_shard_group *g, const struct tsm_err *cause)
{
    struct tsm_engine_stop *s = tsm_calloc(1, sizeof *s);
    s->policy = p;
    s->shard = g->shards[0];
    s->start = g->start;
    s->end = g->end;
    tsm_err_set(&s->cause, TSM_EBUSY,
                "shard %llu of database %.*s is stopped, as its write-ahead log cannot be taken "
                "over: %.700s; correct that and restart",
                (unsigned long long)s->shard, (int)p->db.n, p->db.p, cause->msg);
    publish(e, s);
}

void tsm_engine_stop_by_type(struct tsm_engine *e, struct tsm_engine_shard *s, const char *cause)
{
    s->stop = tsm_calloc(1, sizeof *s->stop);
    *s->stop = (struct tsm_engine_stop){
        .policy = s->policy, .shard = s->id, .start = s->start, .end = s->end, .by_type = true};
    tsm_err_set(&s->stop->cause, TSM_EBUSY,
                "shard %llu of database %.*s is stopped, as %.700s; correct that and restart",
                (unsigned long long)s->id, (int)s->policy->db.n, s->policy->db.p, cause);
    publish(e, s->stop);
}

int tsm_engine_check_stop(struct tsm_engine *e, struct tsm_engine_stop *s, struct tsm_err *err)
{
    if (!atomic_load(&s->over) && (s->by_type || tsm_engine_may_have_log(e, s->policy, s->shard)))
        return tsm_err_set(err, TSM_EBUSY, "%s", s->cause.msg);
    atomic_store(&s->over, true);
    return TSM_OK;
}

int tsm_engine_stopped(struct tsm_engine *e, uint64_t shard, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (struct tsm_engine_stop *s = atomic_load(&e->stops); s && rc == TSM_OK; s = s->next)
        if (!shard || s->shard == shard)
            rc = tsm_engine_check_stop(e, s, err);
    return rc;
}

void tsm_engine_free_stops(struct tsm_engine *e)
{
    for (struct tsm_engine_stop *s = atomic_load(&e->stops), *next; s; s = next) {
        next = s->next;
        tsm_free(s);
    }
}
