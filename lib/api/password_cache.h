/* api/password_cache.h: passwords that were right a moment ago. */
#ifndef TSM_NET_API_PASSWORD_CACHE_H
#define TSM_NET_API_PASSWORD_CACHE_H

#include "meta/meta_db.h"

struct tsm_password_cache;

struct tsm_password_cache *tsm_password_cache_new(void);
void tsm_password_cache_free(struct tsm_password_cache *c); /* NULL is allowed */

/* Whether this password was right for the user before, and the user's hash is still the same. */
bool tsm_password_cache_has(struct tsm_password_cache *c, const struct tsm_user *u,
                            struct tsm_str password);
/* Remembers the right password of u, a user of m. Only users that m lacks are ever evicted. */
void tsm_password_cache_add(struct tsm_password_cache *c, const struct tsm_meta *m,
                            const struct tsm_user *u, struct tsm_str password);

#endif
