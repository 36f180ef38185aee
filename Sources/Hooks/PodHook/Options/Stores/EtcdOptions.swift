package import ArgumentParser
import EtcdClient
import Logging
import ServiceKit

/// The options for connecting to etcd.
package struct EtcdOptions: ParsableArguments {
  @Option(
    help: """
      The members of one etcd cluster, separated by commas. Each is host:port, or \
      https://host:port for TLS (default: 127.0.0.1:2379).
      """)
  package var etcdAddresses: String?

  @Option(help: "The timeout for one etcd member before failover to the next (default: 500ms).")
  package var etcdTimeout: String?

  @Option(
    help: """
      A mounted Secret with any of the files username, password, ca.crt, tls.crt and tls.key for \
      etcd. They take precedence over the other credential options.
      """,
    completion: .directory)
  package var etcdCredentialsDirectory: String?

  @Option(
    help: "A PEM file of CAs to trust for the etcd members (default: the system's).",
    completion: .file())
  package var etcdCAFile: String?

  @Option(help: "A PEM file with the client certificate for etcd.", completion: .file())
  package var etcdCertificateFile: String?

  @Option(help: "A PEM file with the client key for etcd.", completion: .file())
  package var etcdKeyFile: String?

  @Option(
    help: """
      A file with the etcd password, which is read at startup. Alternatively, set ETCD_PASSWORD. \
      Set the user name in ETCD_USERNAME.
      """, completion: .file())
  package var etcdPasswordFile: String?

  package init() {}

  func resolve(_ reader: inout OptionReader) -> EtcdSettings {
    var settings = EtcdSettings()
    if let text = reader.string("etcd-addresses", flag: etcdAddresses) {
      do throws(EtcdError) {
        settings.addresses = try EtcdAddress.list(parsing: text)
      } catch {
        reader.reject(
          "etcd-addresses", value: text.contains("@") ? nil : text,
          allowed: "different members as host:port or http(s)://host:port, separated by commas ("
            + error.message + ")")
      }
    }
    if Set(settings.addresses.map(\.usesTLS)).count > 1 {
      reader.reject(
        "etcd-addresses", value: settings.text,
        allowed: "members of one cluster, all with https:// or none")
    }
    settings.timeout = reader.duration(
      "etcd-timeout", flag: etcdTimeout, default: EtcdSettings.defaultTimeout,
      in: .milliseconds(1)...(.seconds(30)))
    settings.access = StoreCredentials(
      "etcd",
      .init(
        authorityFile: etcdCAFile, certificateFile: etcdCertificateFile, keyFile: etcdKeyFile,
        passwordFile: etcdPasswordFile, directory: etcdCredentialsDirectory), &reader)
    if settings.access.password != nil, settings.access.username == nil {
      reader.reject(
        "etcd-password", value: nil, allowed: "a password together with a user (ETCD_USERNAME)")
    }
    return settings
  }
}

/// The resolved addresses, timeout and credentials for etcd.
struct EtcdSettings: Sendable {
  static let defaultTimeout = Duration.milliseconds(500)

  var addresses = [EtcdAddress(host: "127.0.0.1")]
  var timeout = defaultTimeout
  var access = StoreCredentials()

  var configuration: EtcdConfiguration {
    var etcd = EtcdConfiguration(addresses: addresses)
    etcd.attemptTimeout = timeout
    if let username = access.username, let password = access.password {
      etcd.credentials = EtcdCredentials(username: username.reveal, password: password.reveal)
    }
    if usesTLS {
      etcd.tls = EtcdTLS(
        authorityFile: access.authorityFile, certificateFile: access.certificateFile,
        keyFile: access.keyFile)
    }
    return etcd
  }

  var sidecarAccess: SidecarStoreAccess {
    var access = SidecarStoreAccess(
      arguments: ["--etcd-addresses", text],
      secretArguments: ["--etcd-credentials-directory", SidecarSettings.secretDirectory],
      needsSecret: access.needsSecret(usesTLS: usesTLS),
      ports: Set(addresses.map(\.port)), hosts: Set(addresses.map(\.host)))
    if timeout != Self.defaultTimeout { access.arguments += ["--etcd-timeout", timeout.text] }
    return access
  }

  private var usesTLS: Bool { addresses.contains(where: \.usesTLS) }

  func warn(_ logger: Logger) {
    access.warn(
      hosts: addresses.map(\.host), usesTLS: usesTLS, addresses: text, tlsScheme: "https", logger)
  }

  /// The addresses in the format of `--etcd-addresses`.
  var text: String {
    addresses.map { $0.usesTLS ? "https://\($0)" : "\($0)" }.joined(separator: ",")
  }
}
