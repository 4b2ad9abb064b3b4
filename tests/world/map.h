/* tests/world/map.h: tsm-cluster place and move in a simulated cluster. Its first group has the
 * members 1 to 3. */
#ifndef WORLD_MAP_H
#define WORLD_MAP_H

extern bool map_talks; /* prints what it does */

/* DATABASE.MEASUREMENT, and the number of a group. False: it failed, and may be tried again. */
bool map_place(const char *measurement, unsigned group);
/* By the values of a tag, over all groups. */
bool map_split(const char *measurement, const char *tag);
/* parts: of a measurement that is split; 0: all. */
bool map_move(const char *measurement, unsigned group, unsigned parts);

#endif
