#define _DEFAULT_SOURCE
#include "resolver.h"

#include <netdb.h>
#include <resolv.h>
#include <stdio.h>

static int read_u16(const unsigned char *bytes) { return bytes[0] << 8 | bytes[1]; }

/* The message layout is in RFC 1035, section 4.1, and the record's in RFC 2782. */
const char *martlet_lookup_srv(const char *name, char *targets, int capacity) {
    static const char malformed[] = "the DNS response is malformed";
    unsigned char message[NS_MAXMSG];
    int length = res_search(name, ns_c_in, ns_t_srv, message, sizeof message);
    if (length < 0) return h_errno == HOST_NOT_FOUND || h_errno == NO_DATA ? NULL : hstrerror(h_errno);
    if (length < NS_HFIXEDSZ || length > NS_MAXMSG) return malformed;
    if (message[2] & 0x02) return "the DNS response is truncated";

    const unsigned char *end = message + length, *next = message + NS_HFIXEDSZ;
    int questions = read_u16(message + 4), answers = read_u16(message + 6);
    for (int index = 0; index < questions + answers; index++) {
        int owner = dn_skipname(next, end);
        int fixed = index < questions ? NS_QFIXEDSZ : NS_RRFIXEDSZ;
        if (owner < 0 || end - next < owner + fixed) return malformed;
        int type = read_u16(next + owner);
        next += owner + fixed;
        if (index < questions) continue;

        int size = read_u16(next - 2);
        if (end - next < size) return malformed;
        if (type == ns_t_srv) {
            char target[NS_MAXDNAME];
            if (size <= 6 || dn_expand(message, end, next + 6, target, sizeof target) != size - 6)
                return malformed;
            /* The root as a target says that there is no such service. */
            int count = *target ? snprintf(targets, capacity, "%s:%d\n", target, read_u16(next + 4)) : 0;
            if (count < 0 || count >= capacity) return "there are too many records";
            targets += count;
            capacity -= count;
        }
        next += size;
    }
    return NULL;
}
