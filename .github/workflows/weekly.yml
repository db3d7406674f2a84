name: Weekly

on:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:
    inputs:
      pylance:
        description: The release of pylance to qualify; empty for the newest
        required: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: false

jobs:
  newest:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [qualify, qualify-lancedb]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: python:3.14-bookworm # as in the other workflows, so that their cache fits
      options: --init # reaps the processes that tests kill
    steps:
      - uses: actions/checkout@v7
        with:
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
      - run: bash .ci/install.sh python3-venv procps
      - run: make "$TARGET"
        env:
          TARGET: ${{ matrix.target }}
          PYLANCE: ${{ inputs.pylance }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}-logs
          path: bin/qualify/*/bin/logs/
