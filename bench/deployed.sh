#!/usr/bin/env bash
# Runs the benchmarks as an application is deployed: with ReadyToRun code and the runtime settings of the project templates (docs/operations/sizing.md).
# The .NET clients of the compared systems get the same. The arguments are those of Mosaik.Bench; W1 and W2 are not supported.
set -euo pipefail
cd "$(dirname "$0")/.."
out=artifacts/bin/Mosaik.Bench/deployed
[ -n "${MOSAIK_BUILT-}" ] || dotnet publish bench/Mosaik.Bench -c Release -p:PublishReadyToRun=true --no-self-contained -o $out -v q >&2
# The numbers are hexadecimal.
export DOTNET_gcConcurrent=1 DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=7D0 DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0
exec dotnet $out/Mosaik.Bench.dll "$@"
