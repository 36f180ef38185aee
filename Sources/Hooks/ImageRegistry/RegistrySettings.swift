import ClientTLS
package import Core
package import HTTPClient
package import NIOSSL

/// Where to find registries, and which of them are exempt from the SSRF guard.
package struct RegistrySettings: Sendable {
  /// A server that is tried before a registry, as in containerd's `hosts.toml`.
  package struct Mirror: Sendable {
    /// The registry's `host[:port]`, or `*` for every registry without a mirror of its own.
    let registry: String
    let origin: HTTPOrigin
    /// The root of the API, such as `/v2`.
    let path: String

    /// Parses `registry=URL`. `/v2` is appended to the URL unless its path has that segment.
    package init?(_ text: String) {
      let parts = text.split(separator: "=", maxSplits: 1)
      guard parts.count == 2, let (origin, path) = HTTPOrigin.parse(parts[1].description),
        parts[0] == "*" || HTTPOrigin.parse("https://\(parts[0])")?.path == ""
      else { return nil }
      registry = ImageReference.normalize(registry: parts[0])
      self.origin = origin.lowercased
      self.path = path.split(separator: "/").contains("v2") ? path : path + "/v2"
    }
  }

  package var mirrors: [Mirror] = []
  /// Servers that may have private addresses or use plain HTTP. Mirrors need not be listed.
  package var privateOrigins: [HTTPOrigin] = []
  /// The trusted CA certificates; `nil` uses the system's.
  package var tls: NIOSSLContext?
  /// The HTTP proxies; `nil` connects directly.
  package var proxies: ProxyRules?
  /// Resolves and checks the hosts that are not listed.
  package var resolver = GuardedResolver()
  /// Logs in to the registries of cloud providers; `nil` does not.
  package var cloudIdentity: CloudIdentity?
  /// The pause before a request is first repeated. Each further one is twice as long.
  package var retryPause = Duration.milliseconds(50)

  package init() {}

  /// Parses an entry of `privateOrigins`: `[http://]host[:port]`.
  package static func origin(_ text: String) -> HTTPOrigin? {
    let parsed = HTTPOrigin.parse(text.contains("://") ? text : "https://\(text)")
    return parsed?.path == "" ? parsed?.origin.lowercased : nil
  }

  /// Returns a TLS context that trusts the CAs in a PEM file in addition to the system's.
  package static func tls(trusting file: String) -> NIOSSLContext? {
    guard let pem = try? SmallFile.read(file, limit: 4 << 20),
      let authorities = try? NIOSSLCertificate.fromPEMBytes(pem)
    else { return nil }
    var settings = ClientTLSSettings()
    settings.additionalRoots = DefaultTrust.settings.additionalRoots + [.certificates(authorities)]
    return try? settings.makeContext()
  }

  var listedOrigins: [HTTPOrigin] { privateOrigins + mirrors.map(\.origin) }

  /// Returns the servers to try for an image: its mirrors, then its own registry.
  func endpoints(for image: ImageReference) -> [RegistryEndpoint] {
    let own = mirrors.filter { $0.registry == image.registry }
    let mirrored = (own.isEmpty ? mirrors.filter { $0.registry == "*" } : own).map {
      RegistryEndpoint(
        name: $0.origin.authority, origin: $0.origin, path: "\($0.path)/\(image.repository)",
        query: "?ns=\(PercentEncoding.encode(image.registry))")
    }
    let host = image.registry == "docker.io" ? "registry-1.docker.io" : image.address.host
    let secure = HTTPOrigin(usesTLS: true, host: host, port: image.address.port)
    let plain = HTTPOrigin(usesTLS: false, host: host, port: image.address.port)
    let origin = listedOrigins.first { $0 == secure || $0 == plain } ?? secure
    return mirrored + [
      RegistryEndpoint(name: image.registry, origin: origin, path: "/v2/\(image.repository)")
    ]
  }
}

/// A repository on a registry or mirror.
struct RegistryEndpoint: Sendable, Hashable {
  /// The name under which its credentials are stored.
  let name: String
  let origin: HTTPOrigin
  /// The path that `/manifests` and `/blobs` follow.
  let path: String
  var query = ""
}

extension HTTPOrigin {
  var lowercased: Self { Self(usesTLS: usesTLS, host: host.lowercased(), port: port) }
}
