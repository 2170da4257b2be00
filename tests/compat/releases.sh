# Builds of the latest release, from the repository's history. They are kept by commit, because a commit never changes.
releases=$cache/releases/$(dotnet --version)

# A release may target an older .NET than the installed one, and the newer compiler may have more warnings.
compile() {
    local said
    said=$(dotnet build "$1" -c Release -v q --nologo -p:RunAnalyzers=false -p:GenerateDocumentationFile=false -p:RollForward=Major \
        -p:TreatWarningsAsErrors=false 2>&1 9>&-) || give_up "$said"
}

require_commit() { git cat-file -e "$1^{commit}" 2>/dev/null || skip "this clone has no history back to $1"; }

# once COMMIT NAME COMMAND...: runs the command in the tree of a release, unless it has succeeded there. Other runs wait meanwhile.
once() {
    local tree=$releases/$1
    require_commit "$1"
    mkdir -p "$tree" && exec 9>"$tree.lock" && flock 9 || give_up "cannot write to $releases"
    if [ ! -e "$tree/$2.done" ]; then
        tree=$tree commit=$1 "${@:3}" && touch "$tree/$2.done" || give_up "$2 of $1 cannot be prepared"
    fi
    exec 9>&-
}

extract() { git archive "$commit" | tar -x -C "$tree" --exclude global.json; }
compile_nodes() { compile "$tree/src/Mosaik.Cli" && compile "$tree/tests/Mosaik.EndToEnd.Member" && compile "$tree/tests/Mosaik.EndToEnd.Service"; }
build_release() { once $latest source extract && once $latest nodes compile_nodes; }

# build_both PROJECT: builds the release's programs, and one of today's projects.
build_both() { build_release && build "$1" "$configuration"; }
