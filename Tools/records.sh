# shellcheck shell=bash
# Remembers the results of steps in the folder $RECORDS, one file per step. A result is current while the
# step's command and the files that match the git pathspecs in `inputs` are unchanged, committed or not.

inputs=(.)

# fingerprint <command…>
fingerprint() {
    {
        echo "$*"
        git ls-files -z --cached --others --exclude-standard -- "${inputs[@]}" | LC_ALL=C sort -z |
            xargs -0 -r sha256sum 2>/dev/null
    } | sha256sum | cut -d ' ' -f 1
}

# record <name> <fingerprint> <commit> <passed or failed> <seconds>
record() {
    mkdir -p "${RECORDS:?}"
    echo "${*:2}" >"$RECORDS/$1"
}

# recorded_state <name> <fingerprint>: describes the last result, and succeeds if it is a current pass.
recorded_state() {
    local recorded commit result seconds state=stale
    if [ ! -s "$RECORDS/$1" ]; then
        printf '%-22s %-8s never run\n' "$1" $state
        return 1
    fi
    read -r recorded commit result seconds <"$RECORDS/$1"
    [ "$recorded" = "$2" ] && [ "$result" = passed ] && state=current
    printf '%-22s %-8s %s at %s in %s s\n' "$1" $state "$result" "$commit" "$seconds"
    [ $state = current ]
}
