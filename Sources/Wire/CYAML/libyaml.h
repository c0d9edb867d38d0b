// The system's libyaml. The YAML module links its static archive.

#if !__has_include(<yaml.h>)
#error "libyaml is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#include <yaml.h>
