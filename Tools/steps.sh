# shellcheck shell=bash
# The step runner behind .ci/run and Tools/verify. Source it, call `step` or `skip` for each step, then
# `finish`. The sourcing script's arguments select steps by name; without arguments, all steps run.
# A step fails if it exits non-zero, reports a failure or that nothing passed, or runs out of time.
# With RECORDS set, a step with a current result runs only if it is named, and with STATUS set none runs.

# shellcheck source=Tools/records.sh
source "$(dirname "${BASH_SOURCE[0]}")/records.sh"

logs=$(mktemp -d)
selected=("$@") known=()
passed=0 failed=0 skipped=0 stale=0
session='' priority=()
declare -A background=()
trap 'end_steps; rm -rf "$logs"' EXIT
trap 'exit 130' INT TERM

# Each step is a session of its own, so that whatever it leaves behind can be found and ended.
# By /proc, as a small image has no ps.
living() {
    local file fields
    for file in /proc/[0-9]*/stat; do
        { fields=$(<"$file"); } 2>/dev/null || continue
        # After the name in parentheses: state, parent, group, session.
        read -r -a fields <<<"${fields##*) }"
        [ "${fields[3]}" = "$1" ] && [ "${fields[0]}" != Z ] && echo "${file//[^0-9]/}"
    done
}

end_session() {
    local pids signal
    for signal in TERM KILL; do
        pids=$(living "$1")
        [ -z "$pids" ] && return
        # shellcheck disable=SC2086
        kill -"$signal" $pids 2>/dev/null
        for _ in 1 2 3 4 5 6 7 8 9 10; do
            [ -z "$(living "$1")" ] && return
            sleep 0.3
        done
    done
}

end_steps() {
    [ ${#background[@]} -eq 0 ] || kill "${background[@]}" 2>/dev/null
    [ -z "$session" ] || end_session "$session"
    [ ${#background[@]} -eq 0 ] || wait "${background[@]}"
}

is_selected() {
    known+=("$1")
    [ ${#selected[@]} -eq 0 ] || [[ " ${selected[*]} " == *" $1 "* ]]
}

# step <name> <seconds> <command…>. If TOTAL_SECONDS is set, it also limits all steps together.
step() {
    local name=$1 budget=$2 log=$logs/$1.log started=$SECONDS code follower outcome=''
    shift 2
    is_selected "$name" || return 0
    local fingerprint commit state result=passed failed_before=$failed
    if [ -n "${RECORDS:-}" ]; then
        fingerprint=$(fingerprint "$@") commit=$(git describe --always --dirty --exclude '*')
        if [ -n "${STATUS:-}" ]; then
            recorded_state "$name" "$fingerprint" || stale=$((stale + 1))
            return
        elif [ ${#selected[@]} -eq 0 ] && state=$(recorded_state "$name" "$fingerprint"); then
            skipped=$((skipped + 1))
            echo "$state" | tee -a "$logs/skips"
            return
        fi
    fi
    if [ -n "${TOTAL_SECONDS:-}" ] && [ $((TOTAL_SECONDS - SECONDS)) -lt "$budget" ]; then
        budget=$((TOTAL_SECONDS - SECONDS))
    fi
    if [ "$budget" -le 0 ]; then
        fail "$name" "not run: the time for all steps is used up"
        return
    fi
    echo "=== $name: $*"
    : >"$log"
    setsid "${priority[@]}" "$@" </dev/null >"$log" 2>&1 &
    session=$!
    tail -n +1 -s 0.2 -f "$log" --pid="$session" &
    follower=$!
    while kill -0 "$session" 2>/dev/null && [ $((SECONDS - started)) -le "$budget" ]; do sleep 0.2; done
    kill -0 "$session" 2>/dev/null && outcome="timed out"
    end_session "$session"
    wait "$session"
    code=$?
    session=''
    wait "$follower"
    outcome=${outcome:-exit $code}
    count "$name" "$log" "$outcome"
    echo "=== $name: $outcome after $((SECONDS - started)) s" | tee -a "$logs/steps"
    [ "$failed" -eq "$failed_before" ] || result=failed
    [ -z "${RECORDS:-}" ] || record "$name" "$fingerprint" "$commit" "$result" $((SECONDS - started))
}

# Like `step`, but beside the later steps, with the CPU time that they leave. It must have no timed tests.
background_step() {
    is_selected "$1" || return 0
    step_in_subshell "$@" >"$logs/$1.output" 2>&1 &
    background[$1]=$!
}

step_in_subshell() {
    passed=0 failed=0 skipped=0 background=()
    # Where the kernel schedules by session, a process's nice value counts only within its own.
    priority=(bash -c 'echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 "$@"' -)
    trap end_steps EXIT
    trap 'exit 130' TERM
    step "$@"
    echo "$passed $failed $skipped" >"$logs/$1.counts"
}

wait_for_background_steps() {
    local name p f s
    for name in "${!background[@]}"; do
        wait "${background[$name]}"
        cat "$logs/$name.output"
        if read -r p f s <"$logs/$name.counts"; then
            passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
        else
            fail "$name" "ended without a result"
        fi
    done
    background=()
}

# skip <name> <reason>
skip() {
    is_selected "$1" || return 0
    skipped=$((skipped + 1))
    echo "$1: $2" >>"$logs/skips"
}

# fail <name> <reason>
fail() {
    failed=$((failed + 1))
    echo "--- $1: $2" | tee -a "$logs/causes" >>"$logs/failures"
}

# Prints a log's passed, failed and skipped counts: from its last summary line, or else from Swift Testing.
tally() {
    LC_ALL=C awk '
        /^[0-9]+ passed, [0-9]+ failed/ { summary = $1 " " $3 " " ($6 ~ /^skipped/ ? $5 : 0) }
        /Test run with [0-9]+ test/ { sub(/.*Test run with /, ""); tests += $1; next }
        /✘ Test .* failed after/ { failed++ }
        /➜ Test .* skipped/ { skipped++ }
        END {
            passed = tests - failed - skipped
            if (summary != "") print summary
            else print (passed > 0 ? passed : 0), failed + 0, skipped + 0
        }' "$1"
}

# count <name> <log> <outcome>. A step that reports no counts is one check.
count() {
    local name=$1 log=$2 outcome=$3 p f s
    read -r p f s < <(tally "$log")
    if [ $((p + f)) -eq 0 ] && grep -qaE '^0 passed, 0 failed|Test run with' "$log"; then
        outcome+=", and nothing was checked"
    fi
    [ "$outcome" != "exit 0" ] && [ "$f" -eq 0 ] && f=1
    [ $((p + f + s)) -eq 0 ] && p=1
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    if [ "$s" -gt 0 ]; then
        echo "$name: $s skipped"
        grep -aE '^(SKIPPED|XFAIL)|➜ Test .* skipped' "$log"
    fi >>"$logs/skips"
    # Failures are repeated at the end, because the middle of a long log is often cut.
    if [ "$f" -gt 0 ]; then
        echo "--- $name: $outcome"
        grep -aE -A 12 '^FAILED|^ERROR|^E  |✘ Test |error: |Sanitizer' "$log" | head -n 80
        echo "…"
        tail -n 12 "$log"
    fi | cut -c 1-300 >>"$logs/failures"
    # One step's details can push another's out of the last lines.
    if [ "$f" -gt 0 ]; then
        echo "--- $name: $outcome"
        grep -aE '^FAILED|^ERROR|✘ Test .* recorded an issue' "$log" | head -n 3
    fi | cut -c 1-500 >>"$logs/causes"
}

can_isolate() {
    local folder code
    folder=$(mktemp -d)
    mkdir "$folder/mount"
    truncate -s 16M "$folder/disk" && mkfs.ext4 -q "$folder/disk" &&
        unshare --net --mount --pid --fork --propagation private sh -c \
            "mount -o loop '$folder/disk' '$folder/mount' && ip link add hub type bridge &&
            iptables -w -L -n >/dev/null"
    code=$?
    rm -rf "$folder"
    return "$code"
}

# Like `step`, for a command that needs network namespaces and loop devices.
isolated_step() {
    is_selected "$1" || return 0
    if [[ -n ${RECORDS:-} && -n ${STATUS:-} ]] || can_isolate; then
        step "$@"
    elif [ ${#selected[@]} -gt 0 ]; then
        fail "$1" "needs root, network namespaces and loop devices"
    else
        skip "$1" "needs root, network namespaces and loop devices"
    fi
}

# Prints the report, whose last line is `N passed, N failed[, N skipped]`, and exits.
finish() {
    local name section summary
    wait_for_background_steps
    for name in "${selected[@]}"; do
        [[ " ${known[*]} " == *" $name "* ]] || fail "$name" "unknown step; the steps are: ${known[*]}"
    done
    for section in steps skips failures causes; do
        [ -s "$logs/$section" ] && printf '\n%s:\n' "${section^}" && cat "$logs/$section"
    done
    if [ -n "${RECORDS:-}" ] && [ -n "${STATUS:-}" ]; then
        echo "$stale stale"
        exit $((stale + failed > 0))
    fi
    summary="$passed passed, $failed failed"
    [ "$skipped" -gt 0 ] && summary+=", $skipped skipped"
    echo "$summary"
    exit $((failed > 0))
}
