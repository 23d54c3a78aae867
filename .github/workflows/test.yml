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
    # A run without caches ends within an hour on two cores (tests/README.md), but a private repository's runner may have
    # only the two threads of one core.
    timeout-minutes: 120
    # The test node needs Debian's packages, and root with the right to create namespaces.
    container:
      image: rust:1.100.1-bookworm
      options: --privileged --init
      # The node's containers need a folder that is not on an overlay itself.
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
        with:
          cache: ci
      - run: .ci/run
