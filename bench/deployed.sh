#!/usr/bin/env bash
# Runs the benchmarks as an application is deployed: with ReadyToRun code and the default runtime settings.
# The .NET clients of the compared systems get the same. The arguments are those of Mosaik.Bench; W1, W2 and U1 are not supported.
set -euo pipefail
cd "$(dirname "$0")/.."
out=artifacts/bin/Mosaik.Bench/deployed
[ -n "${MOSAIK_BUILT-}" ] || dotnet publish bench/Mosaik.Bench -c Release -p:PublishReadyToRun=true --no-self-contained -o $out -v q >&2
exec dotnet $out/Mosaik.Bench.dll "$@"
