/* http/route.c: finds the handler of a request. */
#include "http/route.h"

#include "base/banned.h"

/* Appends a method to the list, if there is room for it. */
static void allow(char allowed[TSM_ALLOWED_MAX], const char *method)
{
    size_t n = strlen(allowed), len = strlen(method);
    if (n + len + 3 > TSM_ALLOWED_MAX)
        return;
    if (n) {
        memcpy(allowed + n, ", ", 2);
        n += 2;
    }
    memcpy(allowed + n, method, len + 1);
}

const struct tsm_route *tsm_route_find(const struct tsm_routes *tables, struct tsm_str method,
                                       struct tsm_str path, bool html,
                                       const struct tsm_routes **table,
                                       char allowed[TSM_ALLOWED_MAX])
{
    allowed[0] = '\0';
    for (const struct tsm_routes *t = tables; t; t = t->next)
        for (size_t i = 0; i < t->n; i++) {
            const struct tsm_route *route = &t->list[i];
            struct tsm_str own = tsm_str_of(route->path);
            if (!((route->needs & TSM_ROUTE_BELOW) ? tsm_str_starts(path, own)
                                                   : tsm_str_eq(path, own)) ||
                ((route->needs & TSM_ROUTE_HTML) && !html))
                continue;
            bool get = strcmp(route->method, "GET") == 0;
            if (tsm_str_eq(method, tsm_str_of(route->method)) ||
                (get && tsm_str_eq(method, TSM_STR("HEAD")))) {
                *table = t;
                return route;
            }
            allow(allowed, get ? "GET, HEAD" : route->method);
        }
    return NULL;
}
