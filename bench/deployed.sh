#!/usr/bin/env bash
# Runs the benchmarks as an application is deployed: with ReadyToRun code and the default runtime settings.
# The .NET clients of the compared systems get the same. The arguments are those of Mosaik.Bench.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ -z "${MOSAIK_BUILT-}" ]; then
    # An application gets these libraries from the packages, which are precompiled with other options than project references (src/ReadyToRun.targets).
    rid=$(dotnet --info | awk '$1 == "RID:" { print $2 }') images=()
    for library in Mosaik{,.Mainline,.Mdns,.Postcard,.Quic,.Relay,.Waiting}; do
        dotnet pack src/$library -c Release -p:ReadyToRunPlatforms="$rid" -o artifacts/bench-packages -v q
        images+=("artifacts/obj/$library/release/ReadyToRun/$rid/$library.dll")
    done
    for project in ${MOSAIK_BENCH_PROJECTS:-Mosaik.Bench Mosaik.Bench.Probe Mosaik.Bench.Web}; do
        dotnet publish bench/$project -c Release -p:PublishReadyToRun=true --no-self-contained -o artifacts/bin/$project/deployed -v q
        cp "${images[@]}" artifacts/bin/$project/deployed
    done
fi >&2
exec dotnet artifacts/bin/Mosaik.Bench/deployed/Mosaik.Bench.dll "$@"
