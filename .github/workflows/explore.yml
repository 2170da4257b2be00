# CI runs fixed seeds, so that one tree always gets the same result. This workflow looks for new failing seeds.
name: Explore

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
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
