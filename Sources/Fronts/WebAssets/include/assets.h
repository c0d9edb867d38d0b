#ifndef MARTLET_ASSETS_H
#define MARTLET_ASSETS_H

#include <stddef.h>

/* A text file in UTF-8 that is embedded in the binary; both strings end with NUL. */
typedef struct {
    const char *path;
    const unsigned char *text;
} martlet_asset;

/* The embedded file with this index; its path is null past the last one. */
martlet_asset martlet_asset_at(size_t index);

#endif
