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
    timeout-minutes: 350
    steps:
      # .ci/run installs the programs that it tests against, with apt-get, npm and micromamba.
      - run: apt-get update && apt-get install -y build-essential bzip2 curl git libicu72 procps python3 unzip xz-utils zlib1g-dev
      - name: Install micromamba
        run: curl -fsSL https://conda.anaconda.org/conda-forge/linux-64/micromamba-2.9.0-0.tar.bz2 | tar -xj -C /usr/local bin/micromamba
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.100
      - run: git config --global safe.directory '*' && .ci/run --all

  simulate:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      DOTNET_CLI_TELEMETRY_OPTOUT: 1
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.100
      - run: eng/simulate --explore 5000
      - run: MOSAIK_PROPERTY_SEED=$GITHUB_RUN_ID dotnet test -c Checked
