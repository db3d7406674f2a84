name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      steps:
        description: A regular expression that chooses suites; empty for all
        required: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: false

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        run: |
          suites=$(bash .ci/nightly --matrix "$STEPS")
          echo "suites=$suites" >>"$GITHUB_OUTPUT"
        env:
          STEPS: ${{ inputs.steps }}

  suite:
    name: ${{ matrix.suite }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.timeout }}
    container:
      image: python:3.14-bookworm # the suites need root on Debian 12
      options: --init --privileged # for mounts, network namespaces, strace and buildah
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # earlier releases are built from the history
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false # the cache below has Go's folders
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/cache/restore@v6 # the gate's; the paths must be the same
        with:
          path: |
            ~/go/pkg/mod
            ~/.cache/go-build
            ~/.cache/golangci-lint
            ~/.cache/pip
          key: go-${{ hashFiles('**/go.sum') }}-${{ github.sha }}
          restore-keys: go-
      - run: make suite
        env:
          SUITE: ${{ matrix.suite }}
