/*
 * sys/give_way.h: a thread lets more urgent work go first, while there is some. A nice value cannot
 * do that: only root may take it back, and it also lets all other programs go first.
 */
#ifndef TSM_SYS_GIVE_WAY_H
#define TSM_SYS_GIVE_WAY_H

/* Pauses if this thread has had to compete for a CPU since its last call. Cheap enough to be called
 * every few microseconds. The caller holds no lock that the urgent work needs. */
void tsm_give_way(void);

#endif
