# The part "workloads" of eng/compat: builds tests/Mosaik.Workloads against each library, and starts its comparison.

# build_workloads COMMIT: sets "workloads" to the directory of the program's build against a release, or against "today".
build_workloads() {
    local configuration=${MOSAIK_CONFIGURATION:-Release} hash
    if [ "$1" = today ]; then
        build tests/Mosaik.Workloads "$configuration"
        workloads=$new/Mosaik.Workloads/${configuration,,}
        return
    fi
    # The directory also holds the release's outcomes, which are valid until the program changes.
    hash=$(cat tests/Mosaik.Workloads/{*.csproj,*.cs,*/*.cs} | git hash-object --stdin)
    workloads=$releases/$1/workloads-$hash
    once "$1" source extract && once "$1" "workloads-$hash" compile_workloads
}

compile_workloads() { replace_program Mosaik.Workloads && rm -rf "$tree"/workloads-* && cp -r "$tree/artifacts/bin/Mosaik.Workloads/release" "$workloads"; }

part_workloads() {
    local seeds='' kind=all candidate=today names=() defaults=("${!gate_seeds[@]}") builds=() name
    while [ $# -gt 0 ]; do
        case $1 in
            --all) seeds=0-499 defaults=("$latest" "${recent[@]}") ;;
            --seeds | --kind | --candidate) [ $# -gt 1 ] || usage; printf -v "${1#--}" %s "$2" && shift ;;
            -*) usage ;;
            *) names+=("$1") ;;
        esac
        shift
    done
    for name in "$candidate" "${names[@]:-${defaults[@]}}"; do
        # The cache and the known regressions name a release by eight digits. A name such as HEAD would not stay the same commit.
        if [[ " today $latest ${older[*]} " != *" $name "* ]]; then
            git cat-file -e "$name^{commit}" 2>/dev/null || give_up "The release '$name' must be a commit of this clone."
            name=$(git rev-parse "$name^{commit}" | cut -c1-8)
        fi
        build_workloads "$name"
        builds+=("$name=${seeds:-${gate_seeds[$name]:-${gate_seeds[$latest]}}}=$workloads")
    done
    # Many short runs leave little live data, so a large generation 0 saves most collections.
    DOTNET_GCgen0size=8000000 dotnet "${builds[0]#*=*=}/Mosaik.Workloads.dll" compare "$kind" tests/compat/known-regressions.txt "${builds[@]}"
    exit
}
