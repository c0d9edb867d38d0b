#ifndef MARTLET_CRASH_H
#define MARTLET_CRASH_H

#include <stdbool.h>

/* Makes a fatal signal write one log line with a backtrace to standard error before it ends the process.
 * Call it once. The strings are copied.
 *
 * This module replaces pthread_create, so only executables may depend on it, never a library product. */
void martlet_report_crashes(const char *node, const char *version, bool is_json);

#endif
