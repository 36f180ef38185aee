import FoundationEssentials
import Logging
import ServiceKit

/// The user name, password and TLS files for a store, from flags, the environment or a mounted
/// Secret.
struct StoreCredentials: Sendable {
  var authorityFile: String?
  var certificateFile: String?
  var keyFile: String?
  var username: Secret?
  var password: Secret?

  /// The raw flag values.
  struct Flags {
    let authorityFile: String?
    let certificateFile: String?
    let keyFile: String?
    let passwordFile: String?
    let directory: String?
  }

  init() {}

  /// - Parameter store: The prefix of the flags and environment variables, such as `redis`.
  init(_ store: String, _ flags: Flags, _ reader: inout OptionReader) {
    authorityFile = reader.string("\(store)-ca-file", flag: flags.authorityFile)
    certificateFile = reader.string("\(store)-certificate-file", flag: flags.certificateFile)
    keyFile = reader.string("\(store)-key-file", flag: flags.keyFile)
    username = reader.secret("\(store)-username", file: nil)
    password = reader.secret("\(store)-password", file: flags.passwordFile)
    let name = "\(store)-credentials-directory"
    if let directory = reader.string(name, flag: flags.directory) {
      if FileManager.default.fileExists(atPath: directory) {
        read(directory: directory, store, &reader)
      } else {
        reader.reject(name, value: directory, allowed: "a directory that exists")
      }
    }
    if username != nil, password == nil {
      let variable = "\(store.uppercased())_PASSWORD"
      reader.reject(
        "\(store)-username", value: nil, allowed: "a user together with a password (\(variable))")
    }
  }

  /// Reads a mounted Secret. Each file is optional and overrides the corresponding flag.
  private mutating func read(directory: String, _ store: String, _ reader: inout OptionReader) {
    func path(_ name: String) -> String? {
      let path = "\(directory)/\(name)"
      return FileManager.default.fileExists(atPath: path) ? path : nil
    }
    if let file = path("username") { username = reader.secret("\(store)-username", file: file) }
    if let file = path("password") { password = reader.secret("\(store)-password", file: file) }
    authorityFile = path("ca.crt") ?? authorityFile
    certificateFile = path("tls.crt") ?? certificateFile
    keyFile = path("tls.key") ?? keyFile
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

  /// Whether a sidecar needs a Secret to connect.
  func needsSecret(usesTLS: Bool) -> Bool {
    password != nil || certificateFile != nil || (authorityFile != nil && usesTLS)
  }
}
