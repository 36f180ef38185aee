import ArgumentParser
import EtcdClient
import Logging
import ServiceKit

/// The options for connecting to etcd.
struct EtcdOptions: ParsableArguments, Sendable {
  private static let defaultTimeout = Duration.milliseconds(500)

  @Option(
    "etcd-addresses", .etcdAddresses,
    help: """
      The members of one etcd cluster, separated by commas. Each is host:port, or \
      https://host:port for TLS.
      """)
  var addresses = [EtcdAddress(host: "127.0.0.1")]

  @Option(
    "etcd-timeout", .duration(in: .milliseconds(1)...(.seconds(30))),
    help:
      "How long to wait for one etcd member before also asking the next; for a login, at least 3s.")
  var timeout = defaultTimeout

  @Option(
    "etcd-credentials-directory", .credentialsDirectory,
    help: """
      A mounted Secret with any of the files username, password, ca.crt, tls.crt and tls.key for \
      etcd. They take precedence over the other credential options.
      """)
  private var mounted: StoreCredentials?

  @Option(
    "etcd-ca-file", .file,
    help: "A PEM file of CAs to trust for the etcd members (default: the system's).")
  private var authorityFile: String?

  @Option("etcd-certificate-file", .file, help: "A PEM file with the client certificate for etcd.")
  private var certificateFile: String?

  @Option("etcd-key-file", .file, help: "A PEM file with the client key for etcd.")
  private var keyFile: String?

  @Option("etcd-username", .string, help: "The etcd user. It needs a password.")
  private var username: String?

  @Option(
    secret: "etcd-password",
    help: """
      A file with the etcd password, which is read at startup. Alternatively, set ETCD_PASSWORD.
      """)
  private var password: Secret?

  func validate() {
    if Set(addresses.map(\.usesTLS)).count > 1 {
      OptionContext.reject(
        "etcd-addresses", value: addresses.text,
        allowed: "members of one cluster, all with https:// or none")
    }
    if (credentials.username == nil) != (credentials.password == nil) {
      OptionContext.reject(
        "etcd-username", value: nil,
        allowed: "a user (ETCD_USERNAME) and a password (ETCD_PASSWORD), or neither")
    }
  }

  private var usesTLS: Bool { addresses.contains(where: \.usesTLS) }

  private var credentials: StoreCredentials {
    StoreCredentials(
      authorityFile: authorityFile, certificateFile: certificateFile, keyFile: keyFile,
      username: username, password: password
    ).overridden(by: mounted)
  }

  var configuration: EtcdConfiguration {
    let credentials = credentials
    var etcd = EtcdConfiguration(addresses: addresses)
    etcd.attemptTimeout = timeout
    if let username = credentials.username, let password = credentials.password {
      etcd.credentials = EtcdCredentials(username: username, password: password.reveal)
    }
    if usesTLS {
      etcd.tls = EtcdTLS(
        authorityFile: credentials.authorityFile, certificateFile: credentials.certificateFile,
        keyFile: credentials.keyFile)
    }
    return etcd
  }

  /// Adds what a sidecar needs to reach the cluster.
  func add(to access: inout SidecarStoreAccess) {
    access.add("--etcd-addresses", addresses.text)
    if timeout != Self.defaultTimeout { access.add("--etcd-timeout", timeout.text) }
    access.addCredentials(credentials, as: "--etcd-credentials-directory", usesTLS: usesTLS)
    access.ports.formUnion(addresses.map(\.port))
    access.hosts.formUnion(addresses.map(\.host))
  }

  func warn(_ logger: Logger) {
    credentials.warn(
      hosts: addresses.map(\.host), usesTLS: usesTLS, addresses: addresses.text, tlsScheme: "https",
      logger)
  }
}

extension OptionFormat<[EtcdAddress]> {
  fileprivate static var etcdAddresses: Self {
    Self(
      allowed: "different members as host:port or http(s)://host:port, separated by commas",
      describe: { $0.text }, parse: { try EtcdAddress.list(parsing: $0) })
  }
}

extension [EtcdAddress] {
  /// The addresses in the format of `--etcd-addresses`.
  fileprivate var text: String {
    map { $0.usesTLS ? "https://\($0)" : "\($0)" }.joined(separator: ",")
  }
}
