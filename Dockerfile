# The holt image contains one static binary. It runs as the unprivileged user 65532 and keeps its data in /data.
#
#   docker build -t holt .
#   docker run -p 127.0.0.1:7070:7070 -v holt:/data holt
#
# This runs a single member. Members of a larger cluster also need HOLT_RAFT_ADDR, HOLT_CLUSTER or HOLT_JOIN, and a peer
# secret; see docker-compose.yml. Set HOLT_URL to the URL that clients use, because the container cannot discover it.
#
# The build is reproducible: the same sources produce the same files. Builders that support SOURCE_DATE_EPOCH also make
# the image's own timestamps reproducible.
ARG GO_VERSION=1.27.5
FROM golang:${GO_VERSION} AS build
ENV CGO_ENABLED=0 GOTOOLCHAIN=local
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY cmd cmd
COPY httpapi httpapi
COPY internal internal
COPY raftfsm raftfsm
COPY sessions sessions
COPY web web
COPY LICENSE ./
# The version that "holt version" and the metrics report. The default is the number of the release.
ARG VERSION=
# The modification time of all files in the image, in seconds since 1970.
ARG SOURCE_DATE_EPOCH=0
# Go's build cache is deleted because no later build reuses it.
RUN go build -trimpath -buildvcs=false -ldflags "-s -w -X main.version=${VERSION}" -o /image/holt ./cmd/holt \
 && go clean -cache \
 && mkdir -p /image/etc/ssl/certs /image/licenses /volume/data \
 && cat LICENSE >/image/licenses/LICENSE \
 && sh cmd/holt/dist/licenses >/image/licenses/THIRD_PARTY_LICENSES \
 && cp /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ \
 && chmod 700 /volume/data \
 && find /image /volume -exec touch -h -d "@${SOURCE_DATE_EPOCH}" {} +

FROM scratch
ARG VERSION=
LABEL org.opencontainers.image.title="holt" \
      org.opencontainers.image.description="ZooKeeper's data model as an HTTP and JSON coordination service" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"
COPY --from=build /image/ /
# A new volume inherits its owner from this directory.
COPY --from=build --chown=65532:65532 /volume/ /
# The HTTP port must be reachable from outside the container. The Raft port stays on loopback until HOLT_RAFT_ADDR is set.
ENV HOLT_DATA_DIR=/data HOLT_HTTP_ADDR=0.0.0.0:7070
# With / on the path, "docker exec CONTAINER holt ls /" works.
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/
USER 65532:65532
VOLUME /data
EXPOSE 7070 7071
STOPSIGNAL SIGTERM
# Each check starts a process, which is expensive for an idle member. Docker 26.1 and later check every 5 s until the first success.
HEALTHCHECK --interval=15s --timeout=4s --start-period=30s --retries=2 CMD ["/holt", "health"]
ENTRYPOINT ["/holt"]
CMD ["serve"]
