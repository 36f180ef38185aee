import JSON

/// The major and minor version of an API server.
package struct KubernetesVersion: Sendable, Hashable, Comparable, CustomStringConvertible {
  package let major: Int
  package let minor: Int

  package init(major: Int, minor: Int) {
    self.major = major
    self.minor = minor
  }

  /// Parses the response of `/version`. Some providers write the minor version as `36+`.
  init?(parsing bytes: [UInt8]) {
    guard let root = try? JSONDocument(parsing: bytes).root,
      let major = Self.leadingInteger(try? root.field("major")?.string),
      let minor = Self.leadingInteger(try? root.field("minor")?.string)
    else { return nil }
    self.init(major: major, minor: minor)
  }

  private static func leadingInteger(_ text: String?) -> Int? {
    text.flatMap { Int($0.prefix { ("0"..."9").contains($0) }) }
  }

  package static func < (left: KubernetesVersion, right: KubernetesVersion) -> Bool {
    (left.major, left.minor) < (right.major, right.minor)
  }

  package var description: String { "\(major).\(minor)" }
}
