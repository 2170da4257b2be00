#!/usr/bin/env bash
# Runs the benchmarks as an application is deployed: with ReadyToRun code and the default runtime settings.
# The .NET clients of the compared systems get the same. The arguments are those of Mosaik.Bench.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -n "${MOSAIK_BUILT-}" ] || for project in ${MOSAIK_BENCH_PROJECTS:-Mosaik.Bench Mosaik.Bench.Web}; do
    dotnet publish bench/$project -c Release -p:PublishReadyToRun=true --no-self-contained -o artifacts/bin/$project/deployed -v q >&2
done
exec dotnet artifacts/bin/Mosaik.Bench/deployed/Mosaik.Bench.dll "$@"
