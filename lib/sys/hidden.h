/* sys/hidden.h: makes files absent for this process, without changing the disk. tsm_fs_posix does
 * not list, stat or open them, by whichever path. All functions are thread-safe. */
#ifndef TSM_SYS_HIDDEN_H
#define TSM_SYS_HIDDEN_H

/* While a thread sets this, it sees all files. */
extern thread_local bool tsm_hidden_are_shown;

void tsm_hidden_add(const char *path);
void tsm_hidden_clear(void);
/* Returns true if FOLDER/NAME is hidden. With a NULL name, `folder` is the whole path. */
bool tsm_hidden_has(const char *folder, const char *name);

#endif
