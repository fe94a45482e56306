# syntax=docker/dockerfile:1
# Both programs, static, in an image with nothing else: no shell, no package manager, no root.
#
#   docker build --build-arg VERSION=$(bash deploy/packaging/version.sh) -t outbox-relay .

# The toolchain runs on the builder's own platform and compiles for the target's, which is faster than emulating it.
FROM --platform=$BUILDPLATFORM golang:1.27-bookworm AS build
WORKDIR /src

# The modules change less often than the code, so they are a layer of their own.
COPY go.mod go.sum ./
RUN go mod download

COPY . .
ARG VERSION=devel
# A default value here would override the target platform that BuildKit provides.
ARG TARGETOS
ARG TARGETARCH
# In the image, both programs listen on all interfaces by default, because probes and scrapes come from outside the container.
RUN CGO_ENABLED=0 GOOS=${TARGETOS} GOARCH=${TARGETARCH} go build -trimpath \
    -ldflags "-s -w -X main.version=${VERSION} -X github.com/outbox-relay/outbox-relay/internal/process/web.defaultHost=" \
    -o /out/ ./cmd/outbox-relay ./cmd/outbox-pruner
RUN GOOS=${TARGETOS} GOARCH=${TARGETARCH} bash deploy/packaging/licenses.sh /out/licenses && cp LICENSE /out/licenses/

# The base image provides public CA certificates and a non-root user.
FROM gcr.io/distroless/static-debian13:nonroot
LABEL org.opencontainers.image.title="outbox-relay" \
      org.opencontainers.image.description="Publishes a PostgreSQL outbox table to Kafka from the WAL" \
      org.opencontainers.image.source="https://github.com/outbox-relay/outbox-relay" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /out/outbox-relay /out/outbox-pruner /usr/local/bin/
COPY --from=build /out/licenses /usr/share/doc/outbox-relay/licenses

# By number, so that Kubernetes can see that it is not root (runAsNonRoot).
USER 65532:65532
EXPOSE 9290

# Run it with a read-only root file system. Only a large -verify writes a file, for which it needs a volume at /tmp.
# SIGTERM makes the relay drain, confirm and exit; give it more time than -shutdown.timeout (20 s):
# docker run --read-only --stop-timeout 30.
STOPSIGNAL SIGTERM

# Healthy means that events flow, that the relay waits for PostgreSQL to decode a bulk job, or that it is a standby that can
# take over. The check reads the container's environment, not the arguments of the relay's command line: set another listen
# address as OUTBOX_RELAY_WEB_LISTEN_ADDRESS. Where an unhealthy container is killed (Swarm, ECS), check only
# -healthcheck.live: a restart does not help a relay that waits for Kafka or PostgreSQL, and makes decoding start again.
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s --retries=3 CMD ["/usr/local/bin/outbox-relay", "-healthcheck.available"]
ENTRYPOINT ["/usr/local/bin/outbox-relay"]
