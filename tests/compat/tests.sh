# The part "tests" of eng/compat: the compiled tests of a release run unedited against today's libraries and CLI. tests/compat/selector
# chooses the tests that use only the public API. Those in corrected-results.txt are left out, because the release's expectation was wrong.
# MOSAIK_PRECOMPILED may name a directory with ReadyToRun builds of today's libraries, with which the tests' processes start sooner.

# describe_failures LOG: the output of a test assembly without its progress lines and the runtime's stack frames, so that the cause comes first.
describe_failures() { grep -avE '^  (Discovering|Discovered|Starting): |^ *at (System|Xunit)\.|--- End of' "$1"; }

# run_tests COMMIT [fast]: with "fast", it leaves out the tests that the release or this version marks as slow.
run_tests() {
    local tree=$releases/$1 copy=$dir/$1 library project folder code good bad libraries=() all stale
    released=$1
    build_tests "$1"
    mkdir -p "$copy/artifacts" && git archive "$1" | tar -x -C "$copy" && cp -r "$tree/artifacts/tests" "$copy/artifacts/bin" || exit 1
    for project in src/Mosaik*; do
        library=$new/${project#src/}/release/${project#src/}.dll
        [ "$project" != src/Mosaik.Templates ] || continue
        [ -e "$library" ] || give_up "$library has not been built."
        libraries+=("$library")
        [ ! -e "${MOSAIK_PRECOMPILED-}/${library##*/}" ] || library=$MOSAIK_PRECOMPILED/${library##*/}
        find "$copy/artifacts/bin" -name "${library##*/}" -exec cp "$library" {} \;
    done

    sed -E '/^(#|$)/d' tests/compat/corrected-results.txt | awk -v commit="$1" 'index($1, commit) { print $2 }' | sort >"$dir/corrected"
    : >"$dir/known"
    for folder in "$tree"/artifacts/tests/*.Tests; do
        project=${folder##*/}
        dotnet "$new/PublicTestSelector/release/PublicTestSelector.dll" "$folder/release/$project.dll" "${libraries[@]}" | sort >"$dir/public" \
            || give_up "The tests of $project cannot be selected."
        cat "$dir/public" >>"$dir/known"
        cp "$dir/corrected" "$dir/excluded"
        [ -z "${2-}" ] || dotnet "$new/$project/release/$project.dll" -noLogo -noColor -list methods -trait Category=Slow | grep -o "$project\.[^ ]*" >>"$dir/excluded"
        sort "$dir/excluded" | comm -23 "$dir/public" - | sed '/^-/d; s/^/-method\n/' >"$dir/arguments"
        [ -s "$dir/arguments" ] || continue
        printf '%s\n' -noLogo -noColor ${2:+-trait- Category=Slow} >>"$dir/arguments"
        env -u MOSAIK_TOOL -u MOSAIK_PROGRAMS dotnet "$copy/artifacts/bin/$project/release/$project.dll" @@ "$dir/arguments" >"$dir/tests.log" 2>&1
        code=$?
        read -r good bad < <(count_tests "$dir/tests.log" || echo 0 1)
        [ "$bad" -gt 0 ] || { [ $code -eq 0 ] && [ "$good" -gt 0 ]; } || bad=1
        passed=$((passed + good)) failed=$((failed + bad))
        [ "$bad" -eq 0 ] && echo "ok    $1 $project: $good tests" || { echo "FAIL  $1 $project" && describe_failures "$dir/tests.log"; }
        list_skips "$dir/tests.log"
    done
    sed 's/^-//' "$dir/known" | sort | comm -13 - "$dir/corrected" | sed 's/^/corrected-results.txt names no public test: /' >"$dir/list.err"
    all=$(wc -l <"$dir/known") stale=$(grep -c '^-' "$dir/known")
    [ "$stale" -eq 0 ] || echo "skip  $1: $stale of $all test methods: their fixtures use internals that have changed"
    [ $((4 * stale)) -lt "$all" ] && [ ! -s "$dir/list.err" ]
    code=$? # the command substitution below would replace it
    verdict "$(wc -l <"$dir/corrected") corrected results among $all test methods" $code
    rm -rf "$copy"
}
