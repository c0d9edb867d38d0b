// The system libraries of schemas and SQL. Swift reaches libprotobuf and SQLite through CQueryShims.

#if !__has_include(<pcre2.h>)
#error "PCRE2 is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
