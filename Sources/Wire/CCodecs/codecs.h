// The system's libraries for the codecs of Kafka's clients.

#if !__has_include(<zlib.h>) || !__has_include(<snappy-c.h>) || !__has_include(<lz4frame.h>) \
    || !__has_include(<zstd.h>)
#error "codec libraries are missing: run Tools/libraries, or any verb of the Makefile"
#endif

// For ZSTD_decompressBound, which the shared library has also exported since version 1.4.
#define ZSTD_STATIC_LINKING_ONLY

#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>
