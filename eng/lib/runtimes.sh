# Runs the build of this machine on the .NET runtime of another system. Nothing is installed:
# each runtime is unpacked into a folder of its own below MOSAIK_CACHE, by default ~/.cache/mosaik. Read after eng/lib/common.sh.

passed=0 failed=0 skipped=0
# Short runs: it does not pay to profile code, to map it twice, or to spin.
export DOTNET_TieredPGO=0 DOTNET_EnableWriteXorExecute=0 DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0

# fetch_once FOLDER FUNCTION: has the function fill the folder unless it has done so, and keeps other runs out until this one ends.
# Skips the run if that fails.
fetch_once() {
    local said recipe
    [ "$(uname -sm)" = 'Linux x86_64' ] && command -v apt-get >/dev/null || skip 'needs Debian on x64'
    mkdir -p "$cache" && exec {lock}>"$1.lock" && flock "$lock" || skip "cannot write to $cache"
    runtime=$(dotnet --list-runtimes | awk '$1 == "Microsoft.NETCore.App" && $2 ~ /^11\./ { version = $2 } END { print version }')
    recipe="$runtime $(declare -f "$2" | cksum)"
    [ "$(cat "$1/recipe" 2>/dev/null)" != "$recipe" ] || return 0
    rm -rf "$1" && mkdir "$1" && said=$(cd "$1" && "$2" 2>&1) || skip "it cannot be fetched: $(tail -n 3 <<<"${said-}")"
    echo "$recipe" >"$1/recipe"
}

# from_debian ARCHITECTURE PACKAGE...: downloads these packages of Debian 13 into the current folder, from the machine's own mirror.
from_debian() {
    local architecture=$1 state=$PWD/apt mirror
    shift
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$') \
        || { echo 'apt knows no mirror of Debian' && return 1; }
    mkdir -p "$state/lists/partial"
    echo "deb [arch=$architecture target=Packages signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$state/sources.list"
    cat >"$state/apt.conf" <<END
Dir { State "$state"; State::status "/dev/null"; Cache "$state"; Etc::SourceList "$state/sources.list"; Etc::SourceParts "/dev/null"; };
APT::Architecture "$architecture";
#clear APT::Architectures;
#clear APT::Update::Post-Invoke-Success;
END
    apt-get -c "$state/apt.conf" -qq update --error-on=any && apt-get -c "$state/apt.conf" -qq download "$@" && rm -rf "$state"
}

# download_packs 'NAME;NAME' VERSION: unpacks these packages into ./packages.
download_packs() {
    cat >runtime.csproj <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><TargetFramework>net11.0</TargetFramework><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageDownload Include="$1" Version="[$2]" /></ItemGroup>
</Project>
END
    dotnet restore runtime.csproj --packages packages -v q --disable-build-servers
}

# from_nuget RID: the runtime of that system in ./dotnet, in the version of this machine, and what starts its programs as ./apphost.
from_nuget() {
    local files=packages/microsoft.netcore.app.runtime.$1/$runtime/runtimes/$1
    download_packs "Microsoft.NETCore.App.Runtime.$1;Microsoft.NETCore.App.Host.$1" "$runtime" \
        && mkdir -p "dotnet/host/fxr/$runtime" "dotnet/shared/Microsoft.NETCore.App/$runtime" \
        && mv "$files"/native/*hostfxr.* "dotnet/host/fxr/$runtime" \
        && mv "$files"/native/* "$files"/lib/net11.0/* "dotnet/shared/Microsoft.NETCore.App/$runtime" \
        && mv "packages/microsoft.netcore.app.host.$1/$runtime/runtimes/$1"/native/apphost* . \
        && rm -rf packages obj runtime.csproj
}

# lay_out PROJECT FOLDER APPHOST: the release build of a project of tests in a folder, each of its programs with a starter of the other
# system. That is a copy of the apphost with the name of the assembly in place of a mark.
lay_out() {
    local settings name ending=
    [[ $3 != *.exe ]] || ending=.exe
    build "tests/$1"
    rm -rf "$2" && mkdir -p "$2" && cp -al "artifacts/bin/$1/release/." "$2" || give_up "$1 has not been built"
    for name in "$2"/*.dll.portable; do # .ci/run has replaced these libraries with ReadyToRun code for this machine
        [ ! -e "$name" ] || mv "$name" "${name%.portable}"
    done
    for settings in "$2"/*.runtimeconfig.json; do
        name=$(basename "$settings" .runtimeconfig.json)
        rm -f "$2/$name$ending"
        NAME=$name.dll perl -0777 -pe 's/c3ab8ff13720e8ad9047dd39466b3c8974e592c2fa383d4a3960714caef0c4f2/pack "a64", $ENV{NAME}/e' "$3" >"$2/$name$ending"
        chmod +x "$2/$name$ending"
    done
}

# run_tests NAME EXCUSES COMMAND...: runs a program of tests, and counts. The file of excuses has lines "PATTERN | REASON": a test that
# fails, and whose name or message has such a pattern in it, is told with the reason and counts as skipped.
run_tests() {
    local name=$1 excuses=$2 log good bad left
    shift 2
    log=$(mktemp)
    "$@" -noLogo -noColor >"$log" 2>&1 </dev/null
    # shellcheck disable=SC2016
    perl -e '
        my ($name, $excuses, $log) = @ARGV;
        open my $list, "<", $excuses or die "$excuses: $!";
        my @excuses = map { /^([^#].*?) +\| (.*)/ ? [join(".*", map quotemeta, split /\*/, $1, -1), $2] : () } <$list>;
        open my $said, "<", $log or die "$log: $!";
        my $all = do { local $/; <$said> } =~ s/\r//gr;
        my ($excused, @counts) = (0);
        for (split /^(?= +.* \[(?:FAIL|SKIP|FATAL ERROR|.*Cleanup Failure.*)\]|=== TEST EXECUTION SUMMARY)/m, $all) {
            my $report = $_;
            if (my ($test) = /\A +(.*) \[FAIL\]$/m) {
                my ($excuse) = grep { $report =~ /$_->[0]/ } @excuses;
                $excused++ if $excuse;
                print $excuse ? "skip  $test: $excuse->[1]\n" : "FAIL  $test\n" . join "", map { substr($_, 0, 400) . "\n" } grep defined, (split /\n/)[1 .. 14];
            } elsif (/\A +(.*) \[SKIP\]\n +(.*)/) {
                print "skip  $1: $2\n";
            } elsif (/Total: (\d+), Errors: (\d+), Failed: (\d+), Skipped: (\d+)/ && $1 > 0) {
                @counts = ($1 - $3 - $4, $2 + $3 - $excused, $4 + $excused);
            } elsif (/\A.*\[(FATAL|.*Cleanup Failure)/) {
                print "FAIL", substr($_, 0, 2000), "\n";
            }
        }
        print "FAIL  $name has not come to its end, or found no test:\n", substr($all, -2000 < -length $all ? 0 : -2000), "\n" unless @counts;
        @counts = (0, 1, 0) unless @counts;
        printf "%-5s %s: %d ok, %d bad, %d skipped\n", $counts[1] ? "FAIL" : "ok", $name, @counts;
        open my $result, ">", $log or die "$log: $!";
        print $result "@counts\n";
    ' "$name" "$excuses" "$log" || give_up "the results of $name cannot be read"
    read -r good bad left <"$log"
    rm -f "$log"
    passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + left))
}

finish() {
    echo "$passed passed, $failed failed, $skipped skipped"
    exit $((failed > 0))
}

# restart_on_own_loopback SCRIPT ARGUMENT...: restarts the script in a new network namespace, if the system allows one. On the host's loopback,
# a socket test may get the port of a process that has ended, and receive the datagrams that its peers still send.
restart_on_own_loopback() {
    [ -z "${MOSAIK_ALONE-}" ] && unshare --net ip link set lo up 2>/dev/null || return 0
    MOSAIK_ALONE=1 exec unshare --net bash -c 'ip link set lo up && exec "$@"' - "$@" {lock}>&-
}
