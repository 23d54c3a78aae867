# Publishes a tag to the releases and the registry of this repository's owner. See docs/release.md.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  test:
    uses: ./.github/workflows/test.yml

  linux:
    runs-on: ubuntu-24.04
    # The system of the Dockerfile. The C headers of newer ones name functions that musl lacks.
    container: rust:1.95.0-bookworm
    outputs:
      image: ${{ steps.build.outputs.image }}
      git-image: ${{ steps.build.outputs.git-image }}
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: |
          git config --global --add safe.directory "$PWD"
          apt-get update
          apt-get install -y --no-install-recommends musl-tools gcc-aarch64-linux-gnu libc6-dev-arm64-cross
          rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-musl
      - id: build
        run: |
          cargo xtask release --tag "$GITHUB_REF_NAME" --repository "$GITHUB_REPOSITORY" \
            --registry "ghcr.io/$GITHUB_REPOSITORY_OWNER" --arch amd64,arm64
          echo "image=$(cat target/release-files/image.txt)" >>"$GITHUB_OUTPUT"
          echo "git-image=$(cat target/release-files/image-git.txt)" >>"$GITHUB_OUTPUT"
      - uses: actions/upload-artifact@v4
        with:
          name: linux
          path: target/release-files

  macos:
    needs: linux
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # The program behind `cargo xtask release`, without the other tasks and their tools for Linux.
      - run: |
          cargo run --locked --package oci-image -- release --repository "$GITHUB_REPOSITORY" \
            --command-for "$IMAGE" --git-image "$GIT_IMAGE"
        env:
          IMAGE: ${{ needs.linux.outputs.image }}
          GIT_IMAGE: ${{ needs.linux.outputs.git-image }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: target/release-files

  publish:
    needs: [test, linux, macos]
    # It comes with skopeo, Helm and gh.
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          path: target/release-files
          merge-multiple: true
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo xtask release --checksums
      - run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          cargo xtask release --publish
          gh release create "$GITHUB_REF_NAME" target/release-files/* --verify-tag --prerelease="$IS_PRERELEASE" \
            --notes "The image is \`$(cat target/release-files/image.txt)\`, and with git \`$(cat target/release-files/image-git.txt)\`. CHANGELOG.md lists the changes."
        env:
          GH_TOKEN: ${{ github.token }}
          IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}

  install:
    needs: publish
    # The script downloads without a login.
    if: ${{ !github.event.repository.private }}
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - uses: ./
      - run: konfidence version --client
