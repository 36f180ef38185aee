import FoundationEssentials
import Glibc
import JSON

/// Registry passwords from Docker configuration files, matched to images as the kubelet does.
///
/// See https://kubernetes.io/docs/concepts/containers/images/#config-json.
package struct RegistryKeyring: Sendable {
  private struct Entry {
    /// `host[:port]`, in which each label may be a glob.
    let registry: String
    /// A prefix of repository names.
    let path: String
    let authorization: String
  }

  private var entries: [Entry] = []

  package init() {}

  /// Parses `config.json` (`.dockerconfigjson`), or the older `.dockercfg`, which has no `auths`
  /// wrapper. Entries without a password, such as those of credential helpers, are ignored.
  ///
  /// - Throws: `invalid` if the bytes are not a JSON object.
  package init(parsing bytes: [UInt8]) throws(RegistryError) {
    guard let root = try? JSONDocument(parsing: bytes, limits: .init(values: 1 << 14)).root,
      root.isObject
    else { throw RegistryError(.invalid, "it is not a Docker configuration in JSON") }
    for (key, entry) in (root["auths"] ?? root).members where key.utf8.count <= 512 {
      guard let login = Self.login(entry), login.count <= 16 << 10 else { continue }
      let location = key.trimmingPrefix("https://").trimmingPrefix("http://")
      let registry = location.prefix { $0 != "/" }
      var path = location[registry.endIndex...]
      if path.hasPrefix("/v1/") || path.hasPrefix("/v2/") { path = path.dropFirst(3) }
      entries.append(
        Entry(
          registry: ImageReference.normalize(registry: registry), path: String(path.dropFirst()),
          authorization: "Basic " + login.base64EncodedString()))
    }
    // The most specific entry is tried first.
    entries.sort { ($0.registry, $0.path) > ($1.registry, $1.path) }
  }

  /// Adds entries that are tried after the existing ones.
  package mutating func append(_ other: Self) { entries += other.entries }

  /// Returns the `Authorization` values to try for a repository, at most four.
  func authorizations(registry: String, repository: String) -> [String] {
    let matching = entries.filter {
      repository.hasPrefix($0.path) && Self.matches(registry, pattern: $0.registry)
    }
    return matching.prefix(4).map(\.authorization)
  }

  /// Returns `user:password`.
  private static func login(_ entry: JSONNode) -> Data? {
    if let encoded = entry["auth"]?.string?.filter({ !$0.isWhitespace }), !encoded.isEmpty {
      let padding = String(repeating: "=", count: (4 - encoded.utf8.count % 4) % 4)
      return Data(base64Encoded: encoded + padding)
    }
    guard let password = entry["password"]?.string, !password.isEmpty else { return nil }
    return Data("\(entry["username"]?.string ?? ""):\(password)".utf8)
  }

  /// A glob matches within one label, and never matches the port.
  private static func matches(_ registry: String, pattern: String) -> Bool {
    if registry == pattern { return true }
    let (name, glob) = (registry.split(separator: ":"), pattern.split(separator: ":"))
    guard name.dropFirst() == glob.dropFirst(), let labels = name.first?.split(separator: "."),
      let globs = glob.first?.split(separator: "."), labels.count == globs.count
    else { return false }
    return zip(globs, labels).allSatisfy { fnmatch(String($0), String($1), 0) == 0 }
  }
}
