# Builds the images of all components, for both architectures:
#   VERSION=v1.2.3 REVISION=$(git rev-parse HEAD) docker buildx bake --push
# To build one image for this machine:
#   docker buildx bake --load --set '*.platform=local' http-kvs
variable "VERSION" {
  default = "main"
}

variable "REVISION" {
  default = "unknown"
}

group "default" {
  targets = ["images"]
}

# Creates one target per component, named after it.
target "images" {
  name = component
  matrix = {
    component = [
      "exactly-one-pod-hook",
      "at-least-semaphore-pod-hook",
      "http-kvs",
      "exporter-merger",
      "redis-proxy",
      "chrome-devtools-protocol-server",
      "cortex-api",
    ]
  }
  args = {
    PRODUCT  = component
    VERSION  = VERSION
    REVISION = REVISION
  }
  platforms = ["linux/amd64", "linux/arm64"]
  tags      = ["localhost/hippocampus/${component}:${VERSION}"]
}
