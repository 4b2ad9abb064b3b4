/*
 * tests/world/damage.h: members lose files, and their disks are rolled back.
 *
 * The group must be able to bear it. So a file is damaged only while two other members have the same
 * bytes, and a disk is rolled back only when all others have applied the entries in its log.
 */
#ifndef WORLD_DAMAGE_H
#define WORLD_DAMAGE_H

#include "member.h"

/* n members, in groups of this size. */
void damage_set_groups(struct member *members, unsigned n, unsigned size);
void damage_release(void);

/* A data file, tombstone or inventory file is removed, cut, extended, changed or made unreadable, or
 * a shard's folder is removed. The member may be down. Does nothing if no file can be spared. */
void damage_file(struct member *m);
/* Copies the member's directory, and some seconds later puts the copy or some of its folders back.
 * Gives up when *allowed becomes false. Members must not be added or removed meanwhile. */
void damage_roll_back(struct member *m, const bool *allowed);

/* The path of a file that is still damaged, noticed or not, on a member other than `except`. NULL:
 * there is none. */
const char *damage_remains(const struct member *except);
/* Fails the run if a member has raised an alarm, though nothing was damaged. */
void damage_check_alarms(void);

#endif
