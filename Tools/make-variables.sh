# shellcheck shell=bash

# Unsets the variables that choose what a make target does, and make's copies of them.
unset_make_variables() {
    unset MAKEFLAGS MAKEOVERRIDES ARGS CELLS DIST FILTER FROM MARK MODE MODULE
    unset RELEASED_COMMIT REWRITE ROUNDS SEED SEEDS SHORT TARGET TWICE
}
