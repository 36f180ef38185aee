import Core
import Crypto

/// An image name, normalized as by containerd and Docker: `busybox` is
/// `docker.io/library/busybox:latest`.
///
/// The grammar is at https://pkg.go.dev/github.com/distribution/reference.
package struct ImageReference: Sendable, Hashable, CustomStringConvertible {
  /// `host[:port]` in lower case.
  package let registry: String
  package let repository: String
  package let tag: String
  /// If set, it selects the image and the tag is ignored.
  package let digest: ContentDigest?
  let address: ServerURL

  /// Parses `[host[:port]/]repository[:tag][@digest]`. The defaults are Docker Hub and `latest`.
  ///
  /// - Throws: `invalid` if the text has another form.
  package init(_ text: String) throws(RegistryError) {
    let invalid = RegistryError(
      .invalid, "the name is not of the form [host[:port]/]repository[:tag][@sha256:digest]")
    guard text.utf8.count <= 1024, text.utf8.allSatisfy({ $0 < 0x80 }),
      let parts = text.wholeMatch(of: #/([^@]{1,255}?)(?::(\w[\w.-]{0,127}))?(?:@([^@]+))?/#)
    else { throw invalid }
    tag = String(parts.2 ?? "latest")
    digest = parts.3.flatMap { ContentDigest(String($0)) }

    var path = parts.1.split(separator: "/", omittingEmptySubsequences: false)
    let hasRegistry =
      path.count > 1
      && (path[0] == "localhost" || path[0].contains { ".:".contains($0) || $0.isUppercase })
    registry = hasRegistry ? Self.normalize(registry: path.removeFirst()) : "docker.io"
    if registry == "docker.io", path.count == 1 { path.insert("library", at: 0) }
    repository = path.joined(separator: "/")

    let component = #/[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*/#
    guard (digest == nil) == (parts.3 == nil),
      path.allSatisfy({ $0.wholeMatch(of: component) != nil }),
      !registry.contains(where: { "?#%".contains($0) }), let address = try? ServerURL(registry)
    else { throw invalid }
    self.address = address
  }

  /// Returns the one spelling of a registry's `host[:port]`.
  static func normalize(registry: some StringProtocol) -> String {
    let name = registry.lowercased()
    return name == "index.docker.io" ? "docker.io" : name
  }

  package var description: String {
    // Only capitals tell a host without a dot or a port from a user of Docker Hub.
    let isPlainlyAHost = registry == "localhost" || registry.contains { ".:".contains($0) }
    let host = isPlainlyAHost ? registry : registry.uppercased()
    return "\(host)/\(repository)" + (digest.map { "@\($0)" } ?? ":\(tag)")
  }
}

/// The hash that identifies a manifest or blob, such as `sha256:e3b0…`.
package struct ContentDigest: Sendable, Hashable, CustomStringConvertible {
  package let description: String

  /// Returns `nil` unless the text is a SHA-256 or SHA-512 digest.
  package init?(_ text: String) {
    guard text.utf8.allSatisfy({ $0 < 0x80 }),
      text.wholeMatch(of: #/sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128}/#) != nil
    else { return nil }
    description = text
  }

  /// Computes the SHA-256 digest.
  package init(of bytes: [UInt8]) { description = "sha256:" + SHA256.hash(data: bytes).hexString }

  func matches(_ bytes: [UInt8]) -> Bool {
    description.hasPrefix("sha512:")
      ? description == "sha512:" + SHA512.hash(data: bytes).hexString : self == Self(of: bytes)
  }
}
