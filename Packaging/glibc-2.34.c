// Replaces the functions that would make a binary built on Debian 12 need more than RHEL 9's glibc 2.34.
// Tools/build links it into the programs, and Packaging/check-release notices any further such function.
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <sys/random.h>

// New in 2.36; Expat seeds its hash tables with it.
void __wrap_arc4random_buf(void *buffer, size_t count) {
    for (size_t done = 0; done < count;) {
        ssize_t added = getrandom((char *)buffer + done, count - done, 0);
        if (added < 0 && errno != EINTR) abort();
        if (added > 0) done += (size_t)added;
    }
}

// These two got new symbol versions in 2.35.
double __wrap_hypot(double x, double y) { return (double)hypotl(x, y); }
float __wrap_hypotf(float x, float y) { return (float)hypotl(x, y); }
