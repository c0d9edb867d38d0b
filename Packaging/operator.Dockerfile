# The operator's image. Build it from the project's root: make operator-image
FROM swift:6.3.1-bookworm AS build
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends binutils make pkg-config \
        libexpat1-dev libjemalloc-dev liblua5.1-0-dev liblz4-dev libpcre2-dev libprotobuf-dev \
        libprotoc-dev libsnappy-dev libsqlite3-dev libyaml-dev zlib1g-dev libzstd-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/src/.build-release,sharing=locked \
    make operator && Packaging/notices >THIRD-PARTY-NOTICES

FROM debian:bookworm-slim
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /src/bin/martlet-operator /usr/local/bin/martlet-operator
COPY --from=build /src/THIRD-PARTY-NOTICES /usr/share/doc/martlet/THIRD-PARTY-NOTICES
COPY LICENSE /usr/share/doc/martlet/LICENSE
USER 10001:10001
# Probes and metrics.
EXPOSE 8081
ENTRYPOINT ["/usr/local/bin/martlet-operator"]
