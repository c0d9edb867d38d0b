// The system's Expat. The XML module links its static archive.

#if !__has_include(<expat.h>)
#error "libexpat is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#include <expat.h>
