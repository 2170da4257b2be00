# What the scripts beside this file share. They read it from the root of the checkout.

# Holds what is expensive to make and depends on no commit of the checkout: tools, other runtimes, and builds of the latest release.
cache=${MOSAIK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/mosaik}

# build PROJECT [CONFIGURATION]: builds it without a word, or ends the run as failed. With MOSAIK_BUILT=1 the solution has been built
# already, as .ci/run does it: scripts that run side by side must not build into the same folders.
build() {
    local said
    [ -z "${MOSAIK_BUILT-}" ] || return 0
    said=$(dotnet build "$1" -c "${2:-Release}" -v q --nologo 2>&1) || give_up "$said"
}

# give_up TEXT: ends a run that cannot begin.
give_up() {
    echo "$1"
    echo "0 passed, 1 failed"
    exit 1
}

# list_skips FILE: prints "skip  WHAT: WHY" for each skip in the output of a script, of `dotnet test` or of a test assembly.
# If the output's totals count more skips than it names, one more line says so, so that a change of format cannot hide a skip.
list_skips() {
    sed -E 's/\x1b\[[0-9;]*[A-Za-z]//g; s/\r$//' "$1" | awk '
        test != "" { sub(/^ +/, ""); print "skip  " test ": " $0; test = ""; next }
        /^skip  / { named++; print }
        /^skipped [A-Za-z0-9_]+\./ { named++; test = substr($0, 9); sub(/ \([0-9][0-9a-z ]*s\)$/, "", test) }
        / \[SKIP\]$/ { named++; test = $0; gsub(/^ +| \[SKIP\]$/, "", test) }
        /^ *skipped: [0-9]+$/ { counted = $2 }
        /^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { counted = $5 }
        match($0, /Total: .* Skipped: [0-9]+/) { split(substr($0, RSTART, RLENGTH), parts, "Skipped: "); counted = parts[2] }
        END { if (counted + 0 > named + 0) print "skip  " counted - named " checks that the output does not name" }'
}

# judge_skips STEP FILE: prints each skip in the output of a step of .ci/run, as allowed by .ci/allowed-skips or as a failure.
judge_skips() {
    local line pattern allowed
    mapfile -t allowed < <(sed -E '/^(#|$)/d; s/ +\| .*//' .ci/allowed-skips)
    list_skips "$2" | while read -r _ line; do
        for pattern in "${allowed[@]}"; do
            # shellcheck disable=SC2053
            [[ "$1: $line" != $pattern ]] || { echo "skip  $1: $line" && continue 2; }
        done
        echo "FAIL  skipped, and not in .ci/allowed-skips: $1: $line"
    done
}

# count_tests FILE: prints "PASSED FAILED" from the last summary of a test assembly, and fails if the output has none.
count_tests() {
    local total errors failed skipped not_run=0 line
    line=$(grep -aEo 'Total: [0-9]+(, [A-Za-z ]+: [0-9]+)*' "$1" | tail -n 1 | grep .) || return
    read -r total errors failed skipped not_run _ < <(tr -cs '0-9' ' ' <<<"$line")
    echo "$((total - ${failed:-0} - ${skipped:-0} - ${not_run:-0})) $((${errors:-0} + ${failed:-0}))"
}

# skip REASON: ends a run that this machine cannot make. .ci/run fails unless .ci/allowed-skips lists the reason.
skip() {
    echo "skip  $1"
    echo "${passed:-0} passed, ${failed:-0} failed, 1 skipped"
    exit $((${failed:-0} > 0))
}
