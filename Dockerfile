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
    make build && Packaging/notices >THIRD-PARTY-NOTICES
# The context has no .git. An earlier ARG would change the build's environment, and SwiftPM would plan again.
ARG COMMIT
RUN Tools/stamp-commit bin/martlet "$COMMIT"

FROM debian:bookworm-slim
# OpenShift runs the image as an arbitrary user in group 0.
# A new volume for MARTLET_MARKER_FILE inherits its folder's mode, and must work with any --user.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 martlet \
    && useradd --uid 10001 --gid 10001 --no-log-init --home-dir /var/lib/martlet martlet \
    && install -d -o 10001 -g 0 -m 770 /var/lib/martlet \
    && install -d -m 1777 /var/lib/martlet-marker
COPY --from=build /src/bin/martlet /usr/local/bin/martlet
COPY --from=build /src/bin/martlet.debug /usr/lib/debug/martlet.debug
COPY --from=build /src/THIRD-PARTY-NOTICES /usr/share/doc/martlet/THIRD-PARTY-NOTICES
COPY LICENSE /usr/share/doc/martlet/LICENSE
COPY Packaging/container.yaml /etc/martlet/martlet.yaml
COPY Packaging/martlet-pod /usr/local/bin/martlet-pod
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
WORKDIR /var/lib/martlet
VOLUME /var/lib/martlet
# etcd clients, other nodes, Redis clients, health and metrics, the console, Kafka clients.
EXPOSE 2379 2380 6379 8080 8443 9092
ENTRYPOINT ["/usr/local/bin/martlet"]
CMD ["start", "--config", "/etc/martlet/martlet.yaml"]
