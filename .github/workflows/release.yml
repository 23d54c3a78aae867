# A tag publishes a release to this repository and to its owner's registry. A manual run builds and checks the same files,
# and publishes nothing. See docs/release.md.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
env:
  RUSTUP_TOOLCHAIN: 1.100.1
  # What the static builds need in addition to the image rust:1.100.1-bookworm. That image is the system of the Dockerfile;
  # the C headers of newer systems name functions that musl lacks.
  CROSS_PACKAGES: musl-tools gcc-aarch64-linux-gnu libc6-dev-arm64-cross

# A job may take six hours, so no job makes more than one build with full link-time optimization.
jobs:
  test:
    uses: ./.github/workflows/test.yml

  parts:
    uses: ./.github/workflows/parts.yml

  programs:
    strategy:
      matrix:
        arch: [amd64, arm64]
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v5
      - &cross-tools
        run: |
          git config --global --add safe.directory "$PWD"
          apt-get update
          echo "$CROSS_PACKAGES" | xargs apt-get install -y --no-install-recommends
          rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-musl
      # oci-image is the program behind `cargo xtask release`, without the other tasks and their tools.
      - run: cargo run --locked --package oci-image -- release --programs "$ARCH" ${TAG:+--tag "$TAG"}
        env:
          ARCH: ${{ matrix.arch }}
          TAG: ${{ github.event_name == 'push' && github.ref_name || '' }}
      - uses: actions/upload-artifact@v4
        with:
          name: programs-${{ matrix.arch }}
          path: target/release-programs

  images:
    needs: programs
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    outputs:
      image: ${{ steps.build.outputs.image }}
      git-image: ${{ steps.build.outputs.git-image }}
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - *cross-tools
      - uses: actions/download-artifact@v5
        with:
          pattern: programs-*
          path: target/release-programs
          merge-multiple: true
      - id: build
        run: |
          cargo run --locked --package oci-image -- release --repository "$GITHUB_REPOSITORY" --registry "$REGISTRY" \
            --arch amd64,arm64 --programs-from target/release-programs
          echo "image=$(cat target/release-files/image.txt)" >>"$GITHUB_OUTPUT"
          echo "git-image=$(cat target/release-files/image-git.txt)" >>"$GITHUB_OUTPUT"
        env:
          # A manual run names the registry that the job `rehearse` starts for itself.
          REGISTRY: ${{ github.event_name == 'push' && format('ghcr.io/{0}', github.repository_owner) || 'localhost:5000/rehearsal' }}
      - uses: actions/upload-artifact@v4
        with:
          name: linux-images
          path: target/release-files

  linux:
    needs: images
    strategy:
      matrix:
        arch: [amd64, arm64]
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v5
      - *cross-tools
      - run: |
          cargo run --locked --package oci-image -- release --repository "$GITHUB_REPOSITORY" \
            --command-for "$IMAGE" --git-image "$GIT_IMAGE" --arch "$ARCH"
        env:
          ARCH: ${{ matrix.arch }}
          IMAGE: ${{ needs.images.outputs.image }}
          GIT_IMAGE: ${{ needs.images.outputs.git-image }}
      - uses: actions/upload-artifact@v4
        with:
          name: linux-${{ matrix.arch }}
          path: target/release-files

  macos:
    needs: images
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - &rust
        run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: |
          cargo run --locked --package oci-image -- release --repository "$GITHUB_REPOSITORY" \
            --command-for "$IMAGE" --git-image "$GIT_IMAGE"
          tar -xzf target/release-files/konfidence-darwin-*.tar.gz -C "$RUNNER_TEMP" konfidence
          "$RUNNER_TEMP/konfidence" version --client
        env:
          IMAGE: ${{ needs.images.outputs.image }}
          GIT_IMAGE: ${{ needs.images.outputs.git-image }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: target/release-files

  # Pushes to a registry that ends with the job, and installs the command from the built files. It may not write to GitHub.
  rehearse:
    if: github.event_name == 'workflow_dispatch'
    needs: linux
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    services:
      registry:
        image: registry:2
        ports: ["5000:5000"]
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - &linux-files
        uses: actions/download-artifact@v5
        with:
          pattern: linux-*
          path: target/release-files
          merge-multiple: true
      - *rust
      - run: |
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends skopeo
          cargo run --locked --package oci-image -- release --checksums
          cargo run --locked --package oci-image -- release --publish --plain-http
          docker run --rm "$(cat target/release-files/image.txt)" --version
          docker run --rm "$(cat target/release-files/image-git.txt)" --version
          sh target/release-files/install.sh --base-url "file://$PWD/target/release-files" --directory "$RUNNER_TEMP/bin"
          "$RUNNER_TEMP/bin/konfidence" demo --pace=0

  crates:
    if: github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - *rust
      - run: cargo xtask packages --check --install
      - run: cargo xtask publish --dry-run

  publish:
    if: github.event_name == 'push'
    needs: [test, parts, linux]
    # It comes with skopeo, Helm and gh.
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
      - *linux-files
      - *rust
      - run: cargo run --locked --package oci-image -- release --checksums
      - run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          cargo run --locked --package oci-image -- release --publish
          gh release create "$GITHUB_REF_NAME" target/release-files/* --verify-tag --prerelease="$IS_PRERELEASE" \
            --notes "The image is \`$(cat target/release-files/image.txt)\`, and with git \`$(cat target/release-files/image-git.txt)\`. CHANGELOG.md lists the changes."
        env:
          GH_TOKEN: ${{ github.token }}
          IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}

  # Adds the commands for macOS to the published release, whenever their builds have finished.
  publish-macos:
    needs: [publish, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - *linux-files
      - uses: actions/download-artifact@v5
        with:
          pattern: macos-*
          path: target/release-files
          merge-multiple: true
      - *rust
      - run: cargo run --locked --package oci-image -- release --checksums
      # The checksums come last, so that they never list a file that the release lacks.
      - run: |
          gh release upload "$GITHUB_REF_NAME" target/release-files/konfidence-darwin-* --clobber
          gh release upload "$GITHUB_REF_NAME" target/release-files/SHA256SUMS --clobber
        env:
          GH_TOKEN: ${{ github.token }}

  install:
    needs: publish
    # The script downloads without credentials.
    if: ${{ !github.event.repository.private }}
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps: &install
      - uses: actions/checkout@v5
      - uses: ./
      - run: konfidence version --client

  install-macos:
    needs: publish-macos
    if: ${{ !github.event.repository.private }}
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    steps: *install
