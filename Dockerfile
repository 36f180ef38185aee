# syntax=docker/dockerfile:1
# check=skip=InvalidDefaultArgInFrom
# One file for the images of all components; PRODUCT is the name of the executable and of its folder
# in cluster/applications:
#   docker build --build-arg PRODUCT=exactly-one-pod-hook .
# All of them, for each platform: docker buildx bake (docker-bake.hcl).
ARG PRODUCT

# Debian 12 on both sides: the binary brings Swift's libraries but uses the system's libc.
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
    && cp "$(swift build -c release --static-swift-stdlib --show-bin-path)/$PRODUCT" /out/ \
    && strip --strip-all "/out/$PRODUCT" \
    # The entry point cannot name a build argument, so it names this.
    && ln -s "$PRODUCT" /out/entrypoint \
    # distroless/cc has the C and C++ runtimes, but no zlib.
    && ldd "/out/$PRODUCT" | awk '$1 ~ /^libz\./ { print $3 }' \
       | xargs -r cp -L -t "/libraries/usr/lib/$(uname -m)-linux-gnu/"

# What each program needs around it is a stage called like it, which the last one starts from.
FROM gcr.io/distroless/cc-debian12:nonroot AS distroless
COPY --from=build /libraries/ /

# For those that start programs of Debian's. Unlike distroless it comes without certificates.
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

# By default the servers below bind loopback addresses, which nobody reaches from outside.
FROM distroless AS http-kvs
ENV ADDRESS=0.0.0.0:8080

# Agents read PDF with pdftotext.
FROM debian AS cortex-api
RUN apt-get update \
    && apt-get install --yes --no-install-recommends poppler-utils \
    && rm -rf /var/lib/apt/lists/*
ENV HOST=0.0.0.0

# Fonts for most scripts of the world; fontconfig lists them now, as it could not on a read-only root.
# chromium-sandbox is left out: it needs the rights of root, and user namespaces do the same without.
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
# What `--version` and the metric hippocampus_build_info say.
ENV HIPPOCAMPUS_VERSION=$VERSION
USER 65532:65532
ENTRYPOINT ["/entrypoint"]
