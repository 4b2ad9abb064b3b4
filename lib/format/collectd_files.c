/* format/collectd_files.c: both files become a table from a name to its words. */
#include "format/collectd_files.h"

#include "base/alloc.h"
#include "format/recode.h"
#include "base/banned.h"

enum { SOURCE_PARTS = 4 };

static void put(struct tsm_collectd_table *t, struct tsm_str name, const struct tsm_str *words,
                size_t n)
{
    struct tsm_str *copies = tsm_arena_alloc(&t->arena, n * sizeof *copies);
    for (size_t i = 0; i < n; i++)
        copies[i] = tsm_arena_str(&t->arena, words[i]);
    uint32_t at = tsm_map_get(&t->names, name, tsm_hash(name));
    if (at == TSM_MAP_NONE) {
        TSM_GROW(t->entries, t->n + 1, t->cap);
        at = (uint32_t)t->n++;
        tsm_map_put(&t->names, tsm_arena_str(&t->arena, name), tsm_hash(name), at);
    }
    t->entries[at] = (struct tsm_collectd_entry){copies, n};
}

/* Only the name matters: packets say of which kind a value is, and ranges are not applied. */
static bool read_source(struct tsm_str source, struct tsm_str *name)
{
    size_t n = 0;
    for (struct tsm_str part; tsm_next_part(&source, ':', &part); n++)
        *name = n ? *name : part;
    return n == SOURCE_PARTS && name->n && name->n <= TSM_COLLECTD_SOURCE_MAX;
}

static void add_type(struct tsm_collectd_table *t, struct tsm_str line)
{
    struct tsm_str type, word, source, names[TSM_COLLECTD_SOURCES_MAX];
    size_t n = 0;
    if (!tsm_next_word(&line, &type))
        return;
    while (tsm_next_word(&line, &word) && *word.p != '#')
        while (tsm_next_part(&word, ',', &source))
            if (source.n && (n == TSM_COLLECTD_SOURCES_MAX || !read_source(source, &names[n++])))
                return;
    if (n)
        put(t, type, names, n);
}

static void add_user(struct tsm_collectd_table *t, struct tsm_str line)
{
    struct tsm_str user;
    if (!tsm_next_part(&line, ':', &user) || !line.p)
        return;
    struct tsm_str password = tsm_str_trim(line);
    put(t, tsm_str_trim(user), &password, 1);
}

static void add_lines(struct tsm_collectd_table *t, struct tsm_str file,
                      void (*add)(struct tsm_collectd_table *, struct tsm_str))
{
    struct tsm_buf recoded = {0};
    file = tsm_recode_marked(file, &recoded);
    for (struct tsm_str line; tsm_next_part(&file, '\n', &line);) {
        line = tsm_str_trim(line);
        if (line.n && *line.p != '#')
            add(t, line);
    }
    tsm_buf_release(&recoded);
}

void tsm_collectd_add_types(struct tsm_collectd_table *t, struct tsm_str file)
{
    add_lines(t, file, add_type);
}

void tsm_collectd_add_users(struct tsm_collectd_table *t, struct tsm_str file)
{
    add_lines(t, file, add_user);
}

const struct tsm_collectd_entry *tsm_collectd_find(const struct tsm_collectd_table *t,
                                                   struct tsm_str name)
{
    uint32_t at = name.n ? tsm_map_get(&t->names, name, tsm_hash(name)) : TSM_MAP_NONE;
    return at == TSM_MAP_NONE ? NULL : &t->entries[at];
}

void tsm_collectd_table_release(struct tsm_collectd_table *t)
{
    tsm_map_release(&t->names);
    tsm_free(t->entries);
    tsm_arena_release(&t->arena);
    *t = (struct tsm_collectd_table){0};
}
