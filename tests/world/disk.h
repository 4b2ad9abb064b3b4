/*
 * tests/world/disk.h: reads and changes a simulated disk behind its program's back. Nothing here
 * counts as a call, fails, or lets another thread run. Changes are durable at once.
 */
#ifndef WORLD_DISK_H
#define WORLD_DISK_H

#include "power_fs_impl.h"

enum { DISK_PATH = 200 };

/* The file or folder at an absolute path. NULL: there is none. */
struct power_node *disk_find(const struct power_disk *d, const char *path);
/* A copy of a file, or of a folder with all below it. power_node_unref() releases it. */
struct power_node *disk_copy(const struct power_node *n);
/* A copy of a file that is cut or filled with zeros, and has a wrong bit in byte `flipped` if it has
 * such a byte. Its number and time are the original's. */
struct power_node *disk_copy_changed(const struct power_node *n, size_t size, size_t flipped);
/* Gives the path to this node; NULL removes it. Hard links and open descriptors keep the old one. */
void disk_put(struct power_disk *d, const char *path, struct power_node *n);
/* Whether both are readable files with the same bytes. NULL is allowed. */
bool disk_files_equal(const struct power_node *a, const struct power_node *b);

#endif
