/* tests/world/disk.c: direct access to the tree of a simulated disk. */
#include "disk.h"

#include <string.h>

#include "base/alloc.h"

struct power_node *disk_find(const struct power_disk *d, const char *path)
{
    struct power_node *n = d->root;
    while (n && *path) {
        char name[DISK_PATH];
        size_t len = strcspn(++path, "/");
        snprintf(name, sizeof name, "%.*s", (int)len, path);
        n = power_entries_get(&n->now, name);
        path += len;
    }
    return n;
}

struct power_node *disk_copy_changed(const struct power_node *n, size_t size, size_t flipped)
{
    struct power_node *copy = tsm_alloc(sizeof *copy);
    size_t sectors = size / POWER_SECTOR + 1;
    *copy = (struct power_node){
        .refs = 1,
        .number = n->number,
        .dir = n->dir,
        .unreadable = n->unreadable,
        .mtime = n->mtime,
        .data = tsm_calloc(size + 1, 1),
        .size = size,
        .cap = size + 1,
        .dirty = tsm_alloc(sectors),
        .capdirty = sectors,
    };
    if (n->size)
        memcpy(copy->data, n->data, size < n->size ? size : n->size);
    if (flipped < size)
        copy->data[flipped] ^= 1;
    memset(copy->dirty, 1, sectors);
    power_node_sync(copy);
    return copy;
}

static void set_entry(struct power_node *dir, const char *name, struct power_node *n)
{
    power_node_sync(dir);
    if (n) {
        power_entries_set(&dir->now, name, n);
        power_entries_set(&dir->durable, name, n);
    } else {
        power_entries_remove(&dir->now, name);
        power_entries_remove(&dir->durable, name);
    }
}

struct power_node *disk_copy(const struct power_node *n)
{
    struct power_node *copy = disk_copy_changed(n, n->size, SIZE_MAX);
    for (size_t i = 0; i < n->now.n; i++) {
        struct power_node *child = disk_copy(n->now.items[i].node);
        set_entry(copy, n->now.items[i].name, child);
        power_node_unref(child);
    }
    return copy;
}

void disk_put(struct power_disk *d, const char *path, struct power_node *n)
{
    char parent[DISK_PATH];
    const char *slash = strrchr(path, '/');
    snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
    set_entry(disk_find(d, parent), slash + 1, n);
}

bool disk_files_equal(const struct power_node *a, const struct power_node *b)
{
    return a && b && !a->unreadable && !b->unreadable && a->size == b->size &&
           (a->size == 0 || memcmp(a->data, b->data, a->size) == 0);
}
