# Runs the further parts of the tests each night, before a release, and on request. See tests/README.md.
name: Further parts
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
env:
  CARGO_INCREMENTAL: 0
defaults:
  run:
    shell: bash

jobs:
  # Fills the caches once for all parts, and asks for their names, so that a new part cannot be forgotten here.
  prepare:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The test node needs Debian's packages, and root with the right to create namespaces.
    container: &container
      image: rust:1.100.1-bookworm
      options: --privileged --init
      # The node's containers need a folder that is not on an overlay itself.
      volumes: [/tmp]
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          # Some parts build an earlier release.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
        with:
          cache: parts
      - run: |
          source .ci/install
          apt-get install -y --no-install-recommends python3-pip
          cargo xtask tools --all
          cargo test --workspace --all-features --test=cli --no-run
      # The workflow "Test" runs `pods/ci`.
      - id: list
        run: |
          parts=$(cargo xtask test --full --list | grep -vx pods/ci | sed 's/.*/"&"/' | paste -sd ,)
          echo "parts=[$parts]" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part }}
    needs: prepare
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.prepare.outputs.parts) }}
    runs-on: ubuntu-24.04
    # A part should end within an hour on two cores, but a runner may have only the two threads of one core.
    timeout-minutes: 120
    container: *container
    steps:
      - *checkout
      - uses: ./.github/actions/prepare
        with:
          cache: parts
          save-build: "false"
      - if: matrix.part == 'image'
        run: |
          apt-get update
          apt-get install -y --no-install-recommends musl-tools
          rustup target add x86_64-unknown-linux-musl
      - run: |
          source .ci/install
          cargo xtask test --only "$PART"
        env:
          PART: ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ strategy.job-index }}
          path: /tmp/konfidence-node-*/log
          if-no-files-found: ignore
