# Runs .ci/run for each pull request, for main, and before a release.
name: Test
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # A run without caches needs 90 minutes of processor time (tests/README.md), plus the build of its tools and the pods.
    # A private repository's runner has two processors, which may be the two threads of one core.
    timeout-minutes: 240
    # The test node needs Debian's packages, and root with the right to create namespaces.
    container:
      image: rust:1.95.0-bookworm
      options: --privileged --init
      # The node's containers need a folder that is not on an overlay itself.
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          generate-run-shell: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache/konfidence
          key: tools-${{ hashFiles('tests/apiserver/**', 'tests/node/src/**') }}
          restore-keys: tools-
      - run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          .ci/run
