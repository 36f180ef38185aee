# syntax=docker/dockerfile:1
# check=skip=InvalidDefaultArgInFrom
# Builds the image of any component. PRODUCT is the name of the executable and of its folder
# in cluster/applications:
#   docker build --build-arg PRODUCT=exactly-one-pod-hook .
# To build all images for all platforms: docker buildx bake (docker-bake.hcl).
ARG PRODUCT

# Build and run on Debian 12: the binary links Swift statically but uses the system's libc.
FROM swift:6.3-bookworm AS build
ARG TARGETARCH
ARG PRODUCT
RUN apt-get update \
    && apt-get install --yes --no-install-recommends libexpat1-dev libgumbo-dev libyaml-dev zlib1g-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY Package.swift ./
COPY Benchmarks Benchmarks
COPY Sources Sources
COPY Tests Tests
RUN --mount=type=cache,id=hippocampus-$TARGETARCH,target=/source/.build,sharing=locked \
    swift build -c release --static-swift-stdlib --product "$PRODUCT" \
    && mkdir -p /out "/libraries/usr/lib/$(uname -m)-linux-gnu" \
    && built=$(swift build -c release --static-swift-stdlib --show-bin-path) \
    && strip --strip-all -o "/out/$PRODUCT" "$built/$PRODUCT" \
    # A hook's sidecar copies the supervisor into the containers that it guards.
    && case "$PRODUCT" in *-pod-hook) cp "$built/pod-supervisor" /out/ ;; esac \
    # ENTRYPOINT cannot expand a build argument, so it uses this link.
    && ln -s "$PRODUCT" /out/entrypoint \
    # distroless/cc has the C and C++ runtimes, but no zlib.
    && ldd "/out/$PRODUCT" | awk '$1 ~ /^libz\./ { print $3 }' \
       | xargs -r cp -L -t "/libraries/usr/lib/$(uname -m)-linux-gnu/"

# Each program has a runtime stage of the same name, which the final stage is based on.
FROM gcr.io/distroless/cc-debian12:nonroot AS distroless
COPY --from=build /libraries/ /

# The base for programs that run Debian executables. Unlike distroless, it has no CA certificates.
FROM debian:12-slim AS debian
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 65532 nonroot \
    && useradd --uid 65532 --gid 65532 --create-home --shell /usr/sbin/nologin nonroot

FROM distroless AS exactly-one-pod-hook
FROM distroless AS at-least-semaphore-pod-hook
FROM distroless AS exporter-merger
FROM distroless AS redis-proxy

# By default the servers below bind loopback addresses, which are unreachable from outside.
FROM distroless AS http-kvs
ENV ADDRESS=0.0.0.0:8080

# Agents read PDF with pdftotext.
FROM debian AS cortex-api
RUN apt-get update \
    && apt-get install --yes --no-install-recommends poppler-utils \
    && rm -rf /var/lib/apt/lists/*
ENV HOST=0.0.0.0

# Fonts for most writing systems. fontconfig builds its cache now, because the root is read-only later.
# chromium-sandbox is omitted: it requires root, and user namespaces provide the same isolation.
FROM debian AS chrome-devtools-protocol-server
RUN apt-get update \
    && apt-get install --yes --no-install-recommends chromium fontconfig fonts-freefont-ttf \
       fonts-liberation2 fonts-noto-cjk fonts-noto-color-emoji \
    && rm -rf /var/lib/apt/lists/*
ENV ADDRESS=0.0.0.0:59222

FROM ${PRODUCT}
ARG PRODUCT
ARG VERSION=main
ARG REVISION=unknown
LABEL org.opencontainers.image.title="$PRODUCT" \
      org.opencontainers.image.description="$PRODUCT, a Kubernetes service of Hippocampus" \
      org.opencontainers.image.documentation="https://github.com/kaidotio/hippocampus/blob/main/cluster/applications/$PRODUCT/README.md" \
      org.opencontainers.image.source="https://github.com/kaidotio/hippocampus" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
COPY --from=build /out/ /
# Reported by `--version` and the hippocampus_build_info metric.
ENV HIPPOCAMPUS_VERSION=$VERSION
USER 65532:65532
ENTRYPOINT ["/entrypoint"]
