/* sys/hidden.c: the set of hidden files, by their resolved paths. It is almost always empty. */
#include "sys/hidden.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/map.h"
#include "sys/place.h"
#include "base/banned.h"

thread_local bool tsm_hidden_are_shown;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct tsm_arena texts;
static struct tsm_map paths;
static atomic_bool any;

void tsm_hidden_add(const char *path)
{
    pthread_mutex_lock(&mutex);
    struct tsm_str key = tsm_str_of(tsm_place_resolve(path, &texts));
    if (tsm_map_get(&paths, key, tsm_hash(key)) == TSM_MAP_NONE)
        tsm_map_put(&paths, key, tsm_hash(key), 0);
    atomic_store(&any, true);
    pthread_mutex_unlock(&mutex);
}

void tsm_hidden_clear(void)
{
    pthread_mutex_lock(&mutex);
    atomic_store(&any, false);
    tsm_map_release(&paths);
    pthread_mutex_unlock(&mutex);
}

bool tsm_hidden_has(const char *folder, const char *name)
{
    if (!atomic_load(&any) || tsm_hidden_are_shown)
        return false;
    struct tsm_arena a = {0};
    const char *path = name ? tsm_arena_printf(&a, "%s/%s", folder, name) : folder;
    struct tsm_str key = tsm_str_of(tsm_place_resolve(path, &a));
    pthread_mutex_lock(&mutex);
    bool has = tsm_map_get(&paths, key, tsm_hash(key)) != TSM_MAP_NONE;
    pthread_mutex_unlock(&mutex);
    tsm_arena_release(&a);
    return has;
}
