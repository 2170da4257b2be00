# The part "workloads" of eng/compat: builds tests/Mosaik.Workloads against each library, and starts its comparison.

# build_workloads COMMIT: sets "workloads" to the directory of the program's build against a release, or against "today".
build_workloads() {
    local hash
    if [ "$1" = today ]; then
        build tests/Mosaik.Workloads "$configuration"
        workloads=artifacts/bin/Mosaik.Workloads/${configuration,,}
        return
    fi
    # The directory also holds the release's outcomes, which are valid until the program changes.
    hash=$(cat tests/Mosaik.Workloads/{*.csproj,*.cs,*/*.cs} | git hash-object --stdin)
    workloads=$releases/$1/workloads-$hash
    once "$1" source extract && once "$1" "workloads-$hash" compile_workloads
}

# The program is today's, so that both libraries get the same workloads.
compile_workloads() {
    rm -rf "$tree"/workloads-* "$tree/today" "$tree"/artifacts/{bin,obj}/Mosaik.Workloads && mkdir "$tree/today" \
        && cp -r "$tree/tests/Directory.Build.props" tests/Mosaik.Workloads "$tree/today" && rm "$tree/today/Mosaik.Workloads/packages.lock.json" \
        && compile "$tree/today/Mosaik.Workloads" && cp -r "$tree/artifacts/bin/Mosaik.Workloads/release" "$workloads"
}

part_workloads() {
    local seeds=$default_seeds kind=all candidate=today builds=() name
    while [ $# -gt 0 ]; do
        case $1 in
            --all) seeds=0-499 ;;
            --seeds | --kind | --candidate) [ $# -gt 1 ] || usage; printf -v "${1#--}" %s "$2" && shift ;;
            *) usage ;;
        esac
        shift
    done
    case $candidate in
        today) ;;
        latest) candidate=$latest ;;
        *) # The cache names a commit by eight digits. A name such as HEAD would not stay the same commit.
            git cat-file -e "$candidate^{commit}" 2>/dev/null || give_up "The candidate '$candidate' must be a commit of this clone."
            candidate=$(git rev-parse "$candidate^{commit}" | cut -c1-8) ;;
    esac
    for name in "$candidate" $latest; do
        build_workloads "$name"
        builds+=("$name=$seeds=$workloads")
    done
    # Many short runs leave little live data, so a large generation 0 saves most collections.
    DOTNET_GCgen0size=8000000 dotnet "${builds[0]#*=*=}/Mosaik.Workloads.dll" compare "$kind" tests/compat/known-regressions.txt "${builds[@]}"
    verdict workloads $?
}
