# check=skip=InvalidDefaultArgInFrom
# Builds the image of any component. PRODUCT is the name of the executable and of its folder
# in cluster/applications:
#   docker build --build-arg PRODUCT=exactly-one-pod-hook .
# `make images` builds the same images, and needs no container engine.
ARG PRODUCT

FROM docker.io/library/swift:6.3.3-bookworm@sha256:898740786e43c4402fc1cc7ac51824dc675a14e1a3353b64e23c02ea7d85ed1d AS build
ARG TARGETARCH
WORKDIR /source
COPY scripts/setup/tools scripts/setup/
# Static libraries such as expat come from this stage, and the pinned image does not get their security updates.
RUN apt-get update && apt-get upgrade --yes && scripts/setup/tools c-libraries
COPY Package.swift VERSION ./
COPY Benchmarks Benchmarks
COPY Sources Sources
COPY Tests Tests
COPY scripts scripts
ARG PRODUCT
RUN --mount=type=cache,id=hippocampus-$TARGETARCH,target=/source/.build,sharing=locked \
    if [ "$PRODUCT" = minio ]; then scripts/setup/tools python3 minio && programs=.build/tools; \
    else scripts/build/dist "$PRODUCT" && programs=.build/dist; fi \
    && scripts/release/image-root "$PRODUCT" "$programs" /image

FROM scratch AS image
COPY --from=build /image/system/ /
COPY --from=build /image/programs/ /
USER 65532:65532
ENTRYPOINT ["/entrypoint"]

# scripts/release/images reads the names of the images and their variables from the stages below.
FROM image AS exactly-one-pod-hook
FROM image AS at-least-semaphore-pod-hook
FROM image AS exporter-merger
FROM image AS redis-proxy

# By default these servers bind loopback addresses, which are unreachable from outside.
FROM image AS http-kvs
ENV ADDRESS=0.0.0.0:8080

# A container's files end with it, so budgets need Redis, or a state file on a volume.
FROM image AS cortex-api
ENV ADDRESS=0.0.0.0:8080
ENV STATE_FILE=none

FROM image AS chrome-devtools-protocol-server
ENV ADDRESS=0.0.0.0:59222

# For the dev overlay of http-kvs. MinIO's makers no longer publish images.
FROM image AS minio

FROM ${PRODUCT}
