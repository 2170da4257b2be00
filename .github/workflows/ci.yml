# This workflow has been checked with actionlint, but it has never run. See "Continuous integration" in CONTRIBUTING.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

env:
  # The lock files name the version of Microsoft.NET.ILLink.Tasks that belongs to this SDK. A separate directory keeps a later SDK on the
  # runner from being selected.
  SDK_VERSION: 11.0.100
  DOTNET_INSTALL_DIR: ${{ github.workspace }}/../dotnet
  DOTNET_CLI_TELEMETRY_OPTOUT: 1
  MOSAIK_SLOW_TESTS: 1
  DOTNET_NOLOGO: 1

jobs:
  test:
    name: Test on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, windows-latest, macos-latest]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: ${{ env.SDK_VERSION }}
      - name: Add the second loopback address, which some tests bind
        if: runner.os == 'macOS'
        run: sudo ifconfig lo0 alias 127.0.0.2 up
      - name: Install the programs that tests start
        if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends curl tmux
      - run: dotnet restore Mosaik.slnx --locked-mode
      - run: dotnet build Mosaik.slnx -c Checked --no-restore -warnaserror
      - run: dotnet test -c Checked --no-build

  analyze:
    name: Format and analyzers
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: ${{ env.SDK_VERSION }}
      - run: dotnet restore Mosaik.slnx --locked-mode
      - run: dotnet format whitespace --folder --exclude artifacts --verify-no-changes
      - run: dotnet build Mosaik.slnx -c Release --no-restore -warnaserror -p:RunAnalyzersDuringBuild=true

  audit:
    name: Audit the dependencies
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: ${{ env.SDK_VERSION }}
      # Other builds do not audit, because a new advisory must not change the result for an old commit.
      - run: dotnet restore Mosaik.slnx --locked-mode -warnaserror -p:NuGetAudit=true -p:NuGetAuditMode=all
      - run: npm audit --prefix tests/ui && npm audit --prefix tests/interop/iroh

  scripts:
    name: eng/${{ matrix.script }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        script: [simulate, counts, compat, test-scripts, scenarios/install-packages, scenarios/release, platforms/native-aot, docs/site]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # eng/compat builds the latest release from the history
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: ${{ env.SDK_VERSION }}
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends clang unzip zlib1g-dev
      - run: eng/${{ matrix.script }} 2>&1 | tee "$RUNNER_TEMP/output"
      - name: Fail at a skip that .ci/allowed-skips does not list
        env:
          STEP: ${{ matrix.script }}
        run: |
          . eng/lib/common.sh
          judge_skips "$STEP" "$RUNNER_TEMP/output" | tee "$RUNNER_TEMP/skips"
          ! grep -q ^FAIL "$RUNNER_TEMP/skips"
