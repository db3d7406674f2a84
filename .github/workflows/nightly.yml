name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      steps:
        description: A regular expression that chooses steps; empty for all
        required: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: false

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 350 # a hosted job ends after 6 hours
    container:
      image: golang:1.26-bookworm # the steps need root on Debian 12
      options: --init --privileged # for mounts, network namespaces, strace and buildah
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # earlier releases are built from the history
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: make nightly
        env:
          STEPS: ${{ inputs.steps }}
