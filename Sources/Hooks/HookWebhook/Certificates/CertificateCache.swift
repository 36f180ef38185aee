import FoundationEssentials

/// The served certificate in a file, for a container that restarts while the API server is down. It
/// could not be a witness otherwise. The file never has the CA's key.
struct CertificateCache: Sendable {
  /// All fields are in PEM form.
  struct Contents: Codable {
    let chain: String
    let key: String
    let trustBundle: String
  }

  private let path: String

  /// - Parameter directory: Nothing is cached unless it exists and is writable.
  init(directory: String) { path = "\(directory)/self-managed.json" }

  func read() -> Contents? {
    FileManager.default.contents(atPath: path).flatMap {
      try? JSONDecoder().decode(Contents.self, from: $0)
    }
  }

  func write(_ contents: Contents) {
    guard let json = try? JSONEncoder().encode(contents) else { return }
    _ = FileManager.default.createFile(
      atPath: path, contents: json, attributes: [.posixPermissions: 0o600])
  }
}
