// The system libraries that only the server needs. Swift reaches Lua through CLua.

#if !__has_include(<expat.h>) || !__has_include(<yaml.h>)
#error "Expat or libyaml is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#include <expat.h>
#include <yaml.h>
