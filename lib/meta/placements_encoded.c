/* meta/placements_encoded.c: sorted fields, into which new ones are merged. */
#include "meta/placements_encoded.h"

#include <pthread.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/protobuf.h"
#include "base/banned.h"

struct entry {
    uint32_t position, size; /* in the table; of the field */
};

/* The first n placements of a table. */
struct fields {
    struct tsm_buf bytes;
    struct entry *entries; /* in the order of the bytes */
    size_t n, cap;
};

struct tsm_encoded_placements {
    struct tsm_encoded_placements *next;
    pthread_mutex_t mutex;
    struct fields fields;
};

struct tsm_encoded_placements *tsm_encoded_placements_add(struct tsm_shared_placements *s)
{
    struct tsm_encoded_placements *e = tsm_arena_calloc(&s->arena, sizeof *e);
    pthread_mutex_init(&e->mutex, NULL);
    e->next = s->encoded;
    s->encoded = e;
    return e;
}

void tsm_placements_unref(struct tsm_shared_placements *s)
{
    if (!s || atomic_fetch_sub(&s->users, 1) != 1)
        return;
    struct tsm_account *account = tsm_account_enter(NULL);
    for (struct tsm_encoded_placements *e = s->encoded; e; e = e->next) {
        pthread_mutex_destroy(&e->mutex);
        tsm_buf_release(&e->fields.bytes);
        tsm_free(e->fields.entries);
    }
    tsm_arena_release(&s->arena);
    tsm_free(s);
    tsm_account_enter(account);
}

/* Appends the placements from this position on. entries, if not NULL, gets one for each. */
static void encode_from(const struct tsm_database *db, size_t from, struct tsm_buf *out,
                        struct entry *entries)
{
    const struct tsm_placement **sorted = tsm_placements_sorted(db, from);
    for (size_t i = 0; i < db->nplacements - from; i++) {
        size_t before = out->len;
        tsm_placement_encode(sorted[i], out);
        tsm_pb_wrap(out, TSM_DATABASE_PLACEMENT, before);
        if (entries)
            entries[i] = (struct entry){(uint32_t)(sorted[i] - db->placements),
                                        (uint32_t)(out->len - before)};
    }
    tsm_free(sorted);
}

/* The table has the name too, but reading it there misses the cache each time. */
static struct tsm_str name_in(const uint8_t *field, size_t size)
{
    struct tsm_pb_reader r = {field, field + size};
    struct tsm_pb_field f;
    return tsm_pb_next(&r, &f) > 0 ? tsm_placement_peek_name(f.bytes) : TSM_STR("");
}

/* Merges in place, from the end. */
static void catch_up(struct fields *f, const struct tsm_database *db)
{
    struct tsm_buf added = {0};
    size_t left = db->nplacements - f->n, old = f->n, end = f->bytes.len;
    struct entry *entries = tsm_calloc(left, sizeof *entries);
    encode_from(db, f->n, &added, entries);
    tsm_buf_room(&f->bytes, added.len);
    f->bytes.len += added.len;
    f->n = db->nplacements;
    TSM_GROW(f->entries, f->n, f->cap);
    for (uint8_t *p = f->bytes.data; left; left--) {
        const struct entry e = entries[left - 1];
        struct tsm_str name = name_in(added.data + added.len - e.size, e.size);
        size_t start = end;
        for (; old; old--) {
            size_t size = f->entries[old - 1].size;
            if (tsm_str_cmp(name_in(p + start - size, size), name) < 0)
                break;
            start -= size;
            f->entries[old - 1 + left] = f->entries[old - 1];
        }
        memmove(p + start + added.len, p + start, end - start);
        added.len -= e.size;
        memcpy(p + start + added.len, added.data + added.len, e.size);
        f->entries[old + left - 1] = e;
        end = start;
    }
    tsm_buf_release(&added);
    tsm_free(entries);
}

/* Leaves out what was added after a copy with n placements was made. */
static void put_first(const struct fields *f, size_t n, struct tsm_buf *out)
{
    const char *run = (const char *)f->bytes.data;
    size_t size = 0;
    tsm_buf_room(out, f->bytes.len);
    for (size_t i = 0; i < f->n; i++) {
        if (f->entries[i].position < n) {
            size += f->entries[i].size;
            continue;
        }
        tsm_buf_str(out, tsm_str(run, size));
        run += size + f->entries[i].size;
        size = 0;
    }
    tsm_buf_str(out, tsm_str(run, size));
}

void tsm_placements_encode(const struct tsm_database *db, struct tsm_buf *out)
{
    struct tsm_encoded_placements *e = db->placed.encoded;
    if (!e || !db->nplacements) {
        encode_from(db, 0, out, NULL);
        return;
    }
    pthread_mutex_lock(&e->mutex);
    if (e->fields.n < db->nplacements) {
        struct tsm_account *account = tsm_account_enter(NULL);
        catch_up(&e->fields, db);
        tsm_account_enter(account);
    }
    put_first(&e->fields, db->nplacements, out);
    pthread_mutex_unlock(&e->mutex);
}
