/* base/address.h: the address of a service as text: "localhost:8086", "[::1]:8086", ":8086" (all
 * addresses of this machine). */
#ifndef TSM_BASE_ADDRESS_H
#define TSM_BASE_ADDRESS_H

struct tsm_address {
    char host[256]; /* without brackets; may be empty */
    unsigned port;  /* 0 to 65535 */
};

/* False when text is no address. Nobody checks whether the host exists. */
bool tsm_address_parse(const char *text, struct tsm_address *a);

#endif
