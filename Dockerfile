# The files and the configuration of `cargo xtask image`, built by a container engine. See docs/image.md.
FROM rust:1.100.1-slim-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends curl musl-tools \
    && rustup target add "$(uname -m)-unknown-linux-musl"
WORKDIR /konfidence
COPY . .
RUN cargo run --locked --package oci-image -- --arch "$(dpkg --print-architecture)" --files /image

FROM build AS git-files
RUN cargo run --locked --package oci-image -- --git-files /image/git

FROM scratch AS plain
COPY --from=build /image/data/ /
COPY --from=build /image/program/ /
LABEL org.opencontainers.image.licenses="Apache-2.0"
LABEL org.opencontainers.image.source="https://github.com/konfidence/konfidence"
USER 65532:65532
EXPOSE 8080/tcp
ENTRYPOINT ["/konfidence-controllers"]

# docker build --target git .
FROM plain AS git
COPY --from=git-files /image/git/ /

FROM plain
