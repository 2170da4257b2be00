# Builds of earlier releases, from the repository's history. They are kept by commit, because a commit never changes.
releases=$cache/releases/$(dotnet --version)

compile() {
    local said
    said=$(dotnet build "$1" -c Release -v q --nologo -p:RunAnalyzers=false -p:GenerateDocumentationFile=false 2>&1 9>&-) || give_up "$said"
}

# once COMMIT NAME COMMAND...: runs the command in the tree of a release, unless it has succeeded there. Other runs wait meanwhile.
once() {
    local tree=$releases/$1
    git cat-file -e "$1^{commit}" 2>/dev/null || skip "this clone has no history back to $1"
    mkdir -p "$tree" && exec 9>"$tree.lock" && flock 9 || give_up "cannot write to $releases"
    if [ ! -e "$tree/$2.done" ]; then
        tree=$tree commit=$1 "${@:3}" && touch "$tree/$2.done" || give_up "$2 of $1 cannot be prepared"
    fi
    exec 9>&-
}

extract() { git archive "$commit" | tar -x -C "$tree"; }
compile_programs() { compile "$tree/src/Mosaik.Cli" && compile "$tree/tests/Mosaik.EndToEnd.Member"; }
build_release() { once "$1" source extract && once "$1" programs compile_programs; }

# build_against COMMIT PROJECT: builds one of today's test programs against the library of a release, if the program has changed.
build_against() {
    local hash
    hash=$(git ls-files -z "tests/$2" | xargs -0 cat | git hash-object --stdin)
    once "$1" "$2.$hash" replace_program "$2"
}

replace_program() {
    rm -rf "$tree/$1".*.done "$tree/today/$1" "$tree"/artifacts/{bin,obj}/"$1" && mkdir -p "$tree/today" \
        && cp "$tree"/tests/Directory.Build.props "$tree/today" && cp -r "tests/$1" "$tree/today/" && rm "$tree/today/$1/packages.lock.json" \
        && compile "$tree/today/$1"
}

# The release's tests and the programs that they start, in artifacts/tests of its tree. The architecture tests read source code, not the library.
build_tests() { once "$1" source extract && once "$1" tests compile_tests; }

compile_tests() {
    local projects
    projects=$(cd "$tree" && ls -d tests/*.Tests | grep -v Architecture | sed -E 's#.*/(.*)#"&/\1.csproj"#' | paste -sd, -)
    echo "{ \"solution\": { \"path\": \"Mosaik.slnx\", \"projects\": [ $projects ] } }" >"$tree/tests.slnf"
    # The copy keeps the release's own programs apart from those that build_against replaces.
    rm -rf "$tree"/*.*.done "$tree/artifacts/tests" "$tree"/artifacts/{bin,obj}/Mosaik.EndToEnd.{Member,Service} \
        && compile "$tree/tests.slnf" && cp -r "$tree/artifacts/bin" "$tree/artifacts/tests"
}
