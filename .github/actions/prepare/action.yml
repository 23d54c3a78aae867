name: Prepare the tests
description: Installs Go and micromamba in the Rust image, and restores the caches of the tools and of the dependencies.
inputs:
  cache:
    description: The name of the caches. Jobs that need the same tools and the same build share one.
    required: true
  save-build:
    description: Whether this job stores its compiled dependencies. Only one job for each name should.
    default: "true"
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$PWD"
        rustup component add clippy rustfmt
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
        generate-run-shell: false
    - uses: actions/cache@v4
      with:
        path: ~/.cache/konfidence
        key: ${{ inputs.cache }}-tools-${{ hashFiles('tests/apiserver/**', 'tests/node/src/**') }}
        restore-keys: ${{ inputs.cache }}-tools-
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}
        save-if: ${{ inputs.save-build }}
