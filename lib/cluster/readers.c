/* cluster/readers.c: whether all members can read an object of a pool. */
#include "cluster/readers.h"

#include "base/alloc.h"
#include "cluster/group.h"
#include "format/tail.h"
#include "pool/pool.h"
#include "pool/remote.h"
#include "base/banned.h"

#define WORD "read "

static int read_object(const struct tsm_fs *fs, struct tsm_str question, struct tsm_err *err)
{
    struct tsm_buf byte = {0};
    struct tsm_pool *pool;
    char *object = tsm_strndup(question.p + strlen(WORD), question.n - strlen(WORD)),
         *space = strchr(object, ' ');
    struct tsm_pool_options opt = {
        .fs = fs, .url = space ? space + 1 : "", .patience = TSM_REMOTE_PATIENCE};
    if (space)
        *space = '\0';
    int rc = tsm_pool_open(&opt, &pool, err);
    if (rc == TSM_OK)
        rc = pool->get(pool, object, 0, 1, tsm_pool_collect, &byte, err);
    tsm_pool_free(pool);
    tsm_buf_release(&byte);
    tsm_free(object);
    return rc;
}

static void make_question(struct tsm_buf *out, struct tsm_str pool, struct tsm_str object)
{
    tsm_buf_printf(out, WORD "%.*s %.*s", (int)object.n, object.n ? object.p : "", (int)pool.n,
                   pool.n ? pool.p : "");
}

int tsm_readers_try_tail(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    struct tsm_map_file map;
    struct tsm_buf question = {0};
    struct tsm_tail tail;
    int rc = tsm_map_open(fs, path, &map, err);
    if (rc == TSM_OK && tsm_tail_get_head(map.data, map.size, &tail)) {
        make_question(&question, tail.object.pool, tail.object.name);
        rc = read_object(fs, tsm_buf_view(&question), err);
    } else if (rc == TSM_OK) {
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: its head is damaged", path);
    }
    tsm_buf_release(&question);
    tsm_map_close(&map);
    return rc;
}

bool tsm_readers_answer(const struct tsm_fs *fs, struct tsm_str question,
                        struct tsm_raft_answer *answer)
{
    struct tsm_err err;
    struct tsm_buf text = {0};
    if (!tsm_str_starts(question, TSM_STR(WORD)))
        return false;
    if (read_object(fs, question, &err) == TSM_OK)
        tsm_buf_byte(&text, '+');
    else
        tsm_buf_printf(&text, "-%s", err.msg);
    bool sent = tsm_raft_answer_write(answer, text.data, text.len);
    tsm_buf_release(&text);
    return sent;
}

static int ask_member(struct tsm_data_node *n, const struct tsm_raft_group_member *m,
                      struct tsm_str question, struct tsm_buf *silent, struct tsm_err *err)
{
    struct tsm_buf answer = {0};
    bool heard = !tsm_member_is_silent(m);
    int rc = TSM_OK;
    if (!heard ||
        tsm_raft_ask_member(n->raft, m->address, question, tsm_pool_collect, &answer, NULL) !=
            TSM_OK ||
        !answer.len)
        tsm_buf_printf(silent, " %s", m->address);
    else if (answer.data[0] != '+')
        rc = tsm_err_set(err, TSM_EACCESS, "member %s cannot read the pool: %s", m->address,
                         tsm_buf_cstr(&answer) + 1);
    tsm_buf_release(&answer);
    return rc;
}

int tsm_readers_ask(struct tsm_data_node *n, struct tsm_str pool, struct tsm_str object,
                    struct tsm_buf *silent, struct tsm_err *err)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    struct tsm_buf question = {0};
    size_t count = tsm_raft_group(n->raft, members, TSM_RAFT_MEMBERS_MOST);
    make_question(&question, pool, object);
    int rc = read_object(n->fs, tsm_buf_view(&question), err);
    if (rc != TSM_OK)
        tsm_err_wrap(err, rc, "tsm-raftd cannot read the pool");
    for (size_t i = 0; i < count && i < TSM_RAFT_MEMBERS_MOST && rc == TSM_OK; i++)
        if (!members[i].self)
            rc = ask_member(n, &members[i], tsm_buf_view(&question), silent, err);
    tsm_buf_release(&question);
    return rc;
}
