#ifndef MARTLET_CRESOLVER_H
#define MARTLET_CRESOLVER_H

/* Asks the system's resolver for a name's SRV records, which blocks, and writes a line
   HOST:PORT for each into `targets`, which must be zeroed.
   Returns NULL, or a static text that says why the lookup failed. */
const char *martlet_lookup_srv(const char *name, char *targets, int capacity);

#endif
