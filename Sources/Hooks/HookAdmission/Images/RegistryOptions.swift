import ArgumentParser
import HTTPClient
import ImageRegistry
import Logging
import NIOSSL
import ServiceKit

/// The `webhook` options for reading the commands of images from their registries.
package struct RegistryOptions: ParsableArguments, Sendable {
  @Flag(
    "image-lookup",
    help: """
      Read the image's command from its registry if a container has none. Uses HTTPS_PROXY, \
      NO_PROXY, and the webhook's identity on AWS, Google Cloud or Azure.
      """)
  package var isEnabled = true

  @Option(
    "registry-mirrors",
    .list(of: "entries such as docker.io=https://mirror.example or *=http://10.0.0.1:5000") {
      RegistrySettings.Mirror($0)
    },
    help: """
      Mirrors to try before a registry, such as docker.io=https://mirror.example or \
      *=http://10.0.0.1:5000, separated by commas.
      """)
  private var mirrors: [RegistrySettings.Mirror] = []

  @Option(
    "private-registries",
    .list(of: "host[:port] or http://host[:port] addresses", parse: RegistrySettings.origin),
    help: """
      Registry hosts that may have private addresses, as comma-separated host[:port] or \
      http://host[:port]. Include their token and storage servers. The webhook's Azure \
      identity logs in only to these and to mirrors.
      """)
  private var privateOrigins: [HTTPOrigin] = []

  @Option(
    "registry-ca-file",
    OptionFormat(
      allowed: "a PEM file with certificates", completion: .file(), parse: RegistrySettings.tls),
    help: "A PEM file of CAs to trust for registries, in addition to the system's.")
  private var tls: NIOSSLContext?

  @Option(
    "registry-config", .file,
    help: "A Docker config.json with registry passwords for all Pods. It is reloaded on change.")
  var keyringFile: String?

  @Flag(
    "read-pull-secrets",
    help: "Log in to registries with a Pod's imagePullSecrets; needs RBAC access.")
  var readsPullSecrets = false

  package init() {}

  /// Combines the options with the proxy variables of `environment`.
  ///
  /// An invalid proxy is only logged, because clusters often set one in every Pod for other
  /// programs.
  func settings(environment: [String: String], logger: Logger) -> RegistrySettings {
    var settings = RegistrySettings()
    settings.mirrors = mirrors
    settings.privateOrigins = privateOrigins
    settings.tls = tls
    do {
      settings.proxies = try ProxyRules { environment[$0] }
    } catch {
      logger.warning(
        "HTTPS_PROXY is ignored: image lookups connect directly",
        metadata: ["allowed": "http://[user:password@]host:port"])
    }
    return settings
  }
}
