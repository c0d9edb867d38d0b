// A preloaded library that makes a disk hang: opening a path that contains $STALL_PATH waits
// while the file $STALL_GATE exists.
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int mode = (flags & O_CREAT) ? va_arg(rest, int) : 0;
    va_end(rest);
    while (strstr(path, getenv("STALL_PATH")) && access(getenv("STALL_GATE"), F_OK) == 0) {
        usleep(100000);
    }
    return openat(AT_FDCWD, path, flags, mode);
}

DIR *opendir(const char *path) {
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return descriptor < 0 ? NULL : fdopendir(descriptor);
}
