// The system's PCRE2. The Schemas module links its static archive.

#if !__has_include(<pcre2.h>)
#error "PCRE2 is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
