import ArgumentParser
import FoundationEssentials
import Logging
import ServiceKit

/// The user name, password and TLS files for a store.
struct StoreCredentials: Sendable {
  var authorityFile: String?
  var certificateFile: String?
  var keyFile: String?
  var username: String?
  var password: Secret?

  /// These credentials, with each part that `other` has taken from there.
  func overridden(by other: StoreCredentials?) -> StoreCredentials {
    StoreCredentials(
      authorityFile: other?.authorityFile ?? authorityFile,
      certificateFile: other?.certificateFile ?? certificateFile,
      keyFile: other?.keyFile ?? keyFile, username: other?.username ?? username,
      password: other?.password ?? password)
  }

  /// Logs warnings about store addresses that will not work as intended.
  func warn(
    hosts: [String], usesTLS: Bool, addresses: String, tlsScheme: String, _ logger: Logger
  ) {
    if hosts.contains(where: { $0 == "localhost" || $0 == "::1" || $0.hasPrefix("127.") }) {
      logger.warning(
        "store addresses on the loopback interface: injected sidecars cannot reach them",
        metadata: ["addresses": "\(addresses)"])
    }
    if !usesTLS, authorityFile != nil || certificateFile != nil || keyFile != nil {
      logger.warning(
        "TLS files are ignored because no store address uses TLS",
        metadata: ["addresses": "\(addresses)", "allowed": "\(tlsScheme)://host:port"])
    }
  }
}

extension OptionFormat<StoreCredentials> {
  /// A mounted Secret, in which each file is optional.
  static var credentialsDirectory: Self {
    Self(allowed: "a directory that exists, with files that can be read", completion: .directory) {
      directory in
      func path(_ name: String) -> String? {
        let path = "\(directory)/\(name)"
        return FileManager.default.fileExists(atPath: path) ? path : nil
      }
      guard FileManager.default.fileExists(atPath: directory) else { return nil }
      return StoreCredentials(
        authorityFile: path("ca.crt"), certificateFile: path("tls.crt"), keyFile: path("tls.key"),
        username: try path("username").map { try Secret(contentsOf: $0).reveal },
        password: try path("password").map { try Secret(contentsOf: $0) })
    }
  }
}
