# What the scripts beside this file share. They read it from the root of the checkout.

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

# skip REASON: ends a run that this machine cannot make.
skip() {
    echo "skip  $1"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
}
