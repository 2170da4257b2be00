# The steps of .ci/run.
#
# LANE    A lane runs one step at a time, in this order. Clusters under load cost more in total when they slow each other down, so they share a
#         lane, and the cluster tests take two. "background" has the lowest priority, so it uses the cores while other steps wait.
#         A step in "alone" measures time or needs the end of the run, so nothing runs beside it.
# INPUTS  The committed files whose change makes --resume repeat the step: "tree" is all of them, and "code" is all but docs/ and the pages in the root.
#         A step with "none" is always repeated.
# NEEDS   The steps that must have passed. A step's needs are declared before it.
#
#         NAME               LANE        INPUTS  NEEDS                    COMMAND
step      clone              build       tree    ''                       clone
step      tools              mixed       code    clone                    install_tools
step      restore            build       code    clone                    'dotnet restore Mosaik.slnx --locked-mode'
step      tests              user        tree    clone,tools,restore      'readme_command 2 "dotnet test "'
step      checked-build      user        code    clone,tools,restore      'as_user sh -c "dotnet build -c Checked && dotnet build tests/Mosaik.Simulation -c Checked"'
step      demo               user        tree    clone,tools,restore      'readme_command 1 "dotnet run "'
step      analyzers          build       code    clone,restore            'nice dotnet build Mosaik.slnx -c Release --no-restore -warnaserror -p:RunAnalyzersDuringBuild=true'
step      release            build       code    clone,tools,analyzers    pack_and_precompile
step      released-builds    build       code    clone,restore            'nice eng/compat prepare'
step      format             build       code    clone                    'nice dotnet format whitespace --folder --exclude artifacts --verify-no-changes'
step      benchmark-tables   build       tree    clone                    'bench/report --check'
step      scripts            build       tree    clone                    'nice eng/test-scripts'
step      lock-files         build       code    clone,restore            'nice eng/platforms/sdks'
step      counts             background  code    clone,checked-build      eng/counts
step      simulation         background  code    clone,checked-build      eng/simulate
step      slow-tests         mixed       tree    clone,checked-build,release  'slow_tests --filter-not-method "${cluster_tests[@]}"'
step      released-data      mixed       code    clone,checked-build,release  'slow_tests --filter-class "*.FrozenCliTests"'
step      compat             clusters    code    clone,release,released-builds  'eng/compat nodes'
step      deployments        clusters    code    clone,release            'eng/scenarios/deployments --short'
step      object-stores      clusters    code    clone,release            'eng/scenarios/backup-stores 0'
step      interop            mixed       code    clone,release            eng/interop/run
step      alerts             mixed       tree    clone,tools              eng/scenarios/alerts
step      prometheus         mixed       tree    clone,tools,release      eng/scenarios/prometheus
step      documented-programs mixed      tree    clone,release            'eng/compat programs'
long_step mutant-build       build       code    clone,analyzers          'rm -rf "$MOSAIK_PLANTED" && nice eng/mutation/build "$MOSAIK_PLANTED"'
long_step workloads          mixed       code    clone,analyzers,released-builds  'eng/compat workloads --all'
long_step workload-noise     mixed       code    clone,released-builds    'eng/compat workloads --all --candidate latest'
long_step mutants            background  code    clone,mutant-build       eng/mutation/run
long_step soak               background  code    clone,checked-build      eng/soak
long_step departures         background  code    clone,checked-build      'eng/soak departures'
long_step fleet              background  code    clone,checked-build      eng/fleet
long_step large-cases        mixed       code    clone,analyzers          large_cases
long_step native             build       code    clone,restore            'nice eng/platforms/native-aot'
long_step packages           build       tree    clone,release            eng/scenarios/install-packages
long_step site               build       tree    clone,release            'nice eng/docs/site'
long_step tutorials          clusters    tree    clone,demo,release       tutorials
long_step cluster-tests      clusters,mixed  tree    clone,checked-build,release  'slow_tests --filter-method "${cluster_tests[@]}" --filter-not-class "*.FrozenCliTests"'
long_step store-drills       clusters    code    clone,release            eng/scenarios/backup-stores
long_step twelve-replicas    clusters    code    clone,release,released-builds  'eng/compat fleet'
long_step contended-rollout  clusters    code    clone,release,released-builds  'eng/compat contention'
long_step kill-replicas      clusters    code    clone,release            'eng/scenarios/kill-replicas 1'
long_step kill-workers       clusters    code    clone,release            eng/scenarios/kill-workers
long_step lose-volumes       clusters    code    clone,release            'eng/scenarios/lose-volumes "" 3'
long_step fill-memory        clusters    code    clone,release            eng/scenarios/fill-memory
long_step drill              clusters    code    clone,release            eng/scenarios/drill
long_step kill-forwarders    mixed       code    clone,release            eng/scenarios/kill-forwarders
long_step csv                mixed       code    clone,tools,release      'provide LibreOffice apt_install libreoffice-calc-nogui && eng/scenarios/csv'
long_step dashboard          mixed       code    clone,release            eng/scenarios/dashboard-application
long_step blazor             mixed       code    clone,release            eng/scenarios/blazor
long_step hosts              mixed       code    clone,release            eng/scenarios/multiple-hosts
long_step containers         mixed       tree    clone,release            eng/scenarios/containers
long_step kubernetes         mixed       tree    clone,tools,release      kubernetes
long_step windows            mixed       tree    clone,release            eng/platforms/windows
long_step arm64              mixed       code    clone,release            eng/platforms/arm64
long_step dashboard-hosts    alone       code    clone,release            eng/scenarios/dashboard
long_step throttle-cpu       alone       code    clone,release            'eng/scenarios/throttle-cpu 120'
long_step soak-processes     alone       code    clone,release            eng/scenarios/soak
step      unchanged          alone       none    clone                    check_unchanged

# The README's commands run in an unprivileged user's clone. All other steps run in a second clone, which has the Release build.
home=$state/home release=$state/release tools=$cache/tools
checked=$home/mosaik

# enter_step NAME: sets the directory, the environment and the priority of a step.
enter_step() {
    [ "$1" = clone ] || cd "$release" || return
    [ "${lane_of[$1]}" != background ] || renice -n 19 -p $BASHPID >/dev/null
    unset CI
    export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1 NUGET_XMLDOC_MODE=skip
    # Hundreds of processes live for seconds on cores that are never idle: it does not pay to profile their code, to map it twice, or to spin.
    export DOTNET_TieredPGO=0 DOTNET_EnableWriteXorExecute=0 DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0 DOTNET_TC_CallCountThreshold=800
    # With the commit id in each assembly, a resumed run would compile and analyze all projects again after each commit.
    export EnableSourceControlManagerQueries=false EnableSourceLink=false
    export MOSAIK_BUILT=1 MOSAIK_CONFIGURATION=Release MOSAIK_HANG_SECONDS=900 MOSAIK_PLANTED=$state/planted MOSAIK_PRECOMPILED=$state/libraries
    export MOSAIK_SIMULATION=$checked/artifacts/bin/Mosaik.Simulation/checked/Mosaik.Simulation
    export MOSAIK_TOOL=$home/tool/Mosaik.Cli MOSAIK_PROGRAMS=$release/artifacts/programs/Mosaik.EndToEnd.Tests/release
    export MOSAIK_MINIUPNPD=$tools/miniupnpd-nftables/usr/sbin/miniupnpd
    PATH=$PATH:$tools/prometheus/usr/bin:$tools/seaweedfs/bin:$tools/azurite/node_modules/.bin
}

# The user owns one of the clones, which Git would otherwise refuse to enter.
git_in() { git -C "$1" -c safe.directory='*' --git-dir="$1/.git" --work-tree="$1" "${@:2}"; }

clone() {
    local tree
    for tree in "$checked" "$release"; do
        [ -e "$tree/.git/index" ] || { rm -rf "$tree" && git clone -q --no-hardlinks "$root" "$tree"; } || return
        rm -f "$tree/.git/index.lock" # a killed run may have left it
        git_in "$tree" fetch -q "$root" HEAD && git_in "$tree" checkout -q --force --detach "$commit" && git_in "$tree" clean -qfd || return
    done
}

check_unchanged() {
    local changes
    changes=$(git_in "$checked" status --short && git_in "$release" status --short) && echo "$changes" && [ -z "$changes" ]
}

# provide WHAT COMMAND...: runs an installation. If it fails, this names what is missing and quotes the installer's last lines.
provide() {
    local output
    output=$("${@:2}" 2>&1) && return
    echo "FAIL  $1 could not be installed:"
    tail -n 3 <<<"$output"
    return 1
}

# A machine that lives for one run needs no flush after each file.
apt_install() { apt-get install -y --no-install-recommends --no-upgrade -o Acquire::Retries=3 -o Dpkg::Options::=--force-unsafe-io "$@"; }

# A package whose service shall not be started.
unpack() { (cd "$tools" && apt-get download "$1" && dpkg-deb -x "$1"_*.deb "$1" && rm "$1"_*.deb); }

# once NAME COMMAND...: runs an installation into the cache, unless the same command has succeeded there.
once() { [ "$(cat "$tools/$1.done" 2>/dev/null)" = "${*:2}" ] || { rm -rf "$tools/$1.done" "${tools:?}/$1" && "${@:2}" && echo "${*:2}" >"$tools/$1.done"; }; }

# Installs the third-party programs that the steps need. It continues after a failure, so that one run names all missing programs.
install_tools() {
    local code=0
    export DEBIAN_FRONTEND=noninteractive
    mkdir -p "$tools" || return
    if command -v apt-get >/dev/null && [ "$(id -u)" -eq 0 ]; then
        provide "The package lists" apt-get update -o Acquire::Retries=3 || code=1
        provide PostgreSQL apt_install postgresql || code=1
        provide "The network tools" apt_install tshark python3-libtorrent nftables iproute2 curl openssl || code=1
        provide "The libraries of the QUIC peer" make -C tests/interop/quic-peer deps || code=1
        provide "Chromium, tmux, jq and unzip" apt_install chromium fonts-liberation tmux jq unzip || code=1
        provide miniupnpd once miniupnpd-nftables unpack miniupnpd-nftables || code=1
        provide Prometheus once prometheus unpack prometheus || code=1
    else
        echo "Debian packages can be installed only by root, with apt-get. A step fails if its programs are missing."
    fi
    provide SeaweedFS once seaweedfs micromamba create -y -q -p "$tools/seaweedfs" -c conda-forge seaweedfs=4.18 || code=1
    provide Azurite once azurite npm install --prefix "$tools/azurite" --no-audit --no-fund --ignore-scripts azurite@3.38.0 || code=1
    return $code
}

as_user() { eng/lib/isolate-network eng/lib/as-user "$home" "$@"; }

# readme_command NUMBER START: runs a line of the README's first shell listing, which must have two. The line must start with the given text.
readme_command() {
    local lines
    mapfile -t lines < <(awk '/^```sh$/ { inside = 1; next } /^```/ && inside { exit } inside' README.md)
    [ ${#lines[@]} -eq 2 ] && [[ ${lines[$1 - 1]} == "$2"* ]] || { echo "FAIL  The README must start with two commands, and command $1 with '$2'." && return 1; }
    as_user sh -c "${lines[$1 - 1]}"
}

# The slow tests of these four projects, most of which start clusters, need 25 minutes on a slow host. The usual run has no time for them.
cluster_tests=('Mosaik.Tests.*' 'Mosaik.EndToEnd.Tests.*' 'Mosaik.Hosting.Tests.*' 'Mosaik.Integrations.Tests.*')

# slow_tests FILTER...: runs the slow tests that the filter selects. A project without such tests exits with code 8.
# The reports in the log directory give the duration of each test.
slow_tests() {
    eng/lib/isolate-network env -C "$checked" dotnet test --test-modules 'artifacts/bin/*.Tests/checked/*.Tests.dll' \
        --filter-trait Category=Slow "$@" --ignore-exit-code 8 --report-xunit-xml --results-directory "$logs/reports"
}

# An interrupted run leaves the projects of the tutorials beside the clone, and the tests refuse to overwrite them.
tutorials() {
    find "$home" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name mosaik ! -name tool -exec rm -rf {} + && eng/scenarios/tutorials "$home"
}

# Only this step needs the control plane, so the usual run does not install it.
kubernetes() {
    provide bubblewrap apt_install -o DPkg::Lock::Timeout=600 bubblewrap procps || return
    provide Kubernetes once kubernetes micromamba create -y -q -p "$tools/kubernetes" -c conda-forge \
        etcd kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 docker-compose || return
    PATH=$tools/kubernetes/bin:$PATH MOSAIK_FEED=$PWD/artifacts/feed eng/scenarios/kubernetes
}

# The cases of unit tests that need minutes: a week of backups, and a member that joins a million entries.
large_cases() {
    # The week of backups is a single test on one thread, which gets a small share of the cores beside the clusters of other steps.
    MOSAIK_HANG_SECONDS=7200 MOSAIK_NEWCOMER_ENTRIES=1000000 dotnet artifacts/bin/Mosaik.Tests/release/Mosaik.Tests.dll -noLogo -noColor -explicit on \
        -class '*.BackupCostTests' -class '*.NewcomerUdpTests'
}

# The CLI, the samples and the replicas of tests start several hundred times, and would spend half of each run in the JIT compiler.
# They therefore use the ReadyToRun libraries that the release script builds.
pack_and_precompile() {
    local library programs=$PWD/artifacts/programs libraries=$MOSAIK_PRECOMPILED rid
    rid=$(dotnet --info | awk '$1 == "RID:" { print $2 }')
    rm -rf "$home/tool" "$programs" "$libraries" && eng/scenarios/release "$home/tool" && mkdir "$programs" "$libraries" || return
    (cd artifacts/bin && cp -r --parents {Mosaik.EndToEnd.{Tests,Service},Mosaik.Web.Replica,Recipes,Shop,StockService}/release "$programs") \
        && cp artifacts/obj/*/release/ReadyToRun/"$rid"/*.dll "$libraries" && cp "$home"/tool/*.dll "$libraries" || return
    for library in "$programs"/*/release/*.dll artifacts/bin/Mosaik.{EndToEnd.{Member,Outbox,Tests},Quic.Peer,Ui.Shop}/release/*.dll; do
        # The portable library stays beside it as NAME.dll.portable, for the steps that run on other platforms.
        [ ! -e "$libraries/${library##*/}" ] || cmp -s "$libraries/${library##*/}" "$library" \
            || cp --backup=simple --suffix=.portable "$libraries/${library##*/}" "$library" || return
    done
}
