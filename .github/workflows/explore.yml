# CI runs fixed seeds, so that one tree always gets the same result. This workflow looks for new failing seeds, and runs the long checks.
name: Explore

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged # for network namespaces
    timeout-minutes: 100
    steps:
      - run: apt-get update && apt-get install -y build-essential curl git libicu72 procps python3 xz-utils zlib1g-dev
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-dotnet@v4
        with:
          dotnet-version: 10.0.401
      - run: git config --global safe.directory '*' && .ci/run --all

  simulate:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      DOTNET_CLI_TELEMETRY_OPTOUT: 1
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - run: eng/simulate --explore 5000
      - run: MOSAIK_PROPERTY_SEED=$GITHUB_RUN_ID dotnet test -c Checked
