package import ArgumentParser
import HTTPClient
import ImageRegistry
package import ServiceKit

/// The `webhook` options for reading the commands of images from their registries.
package struct RegistryOptions: ParsableArguments {
  @Flag(
    inversion: .prefixedNo,
    help: """
      Read the image's command from its registry if a container has none. Uses HTTPS_PROXY and \
      NO_PROXY (default: yes).
      """)
  package var imageLookup: Bool?

  @Option(
    help: """
      Mirrors to try before a registry, such as docker.io=https://mirror.example or \
      *=http://10.0.0.1:5000, separated by commas (default: none).
      """)
  package var registryMirrors: String?

  @Option(
    help: """
      Registry hosts that may have private addresses, as comma-separated host[:port] or \
      http://host[:port]. Include their token and storage servers (default: none).
      """)
  package var privateRegistries: String?

  @Option(
    name: .customLong("registry-ca-file"),
    help: "A PEM file of CAs to trust for registries, in addition to the system's.",
    completion: .file())
  package var registryCAFile: String?

  @Option(
    help: "A Docker config.json with registry passwords for all Pods. It is reloaded on change.",
    completion: .file())
  package var registryConfig: String?

  @Flag(
    inversion: .prefixedNo,
    help: "Log in to registries with a Pod's imagePullSecrets; needs RBAC access (default: no).")
  package var readPullSecrets: Bool?

  package init() {}

  /// Returns `nil` if look-ups are turned off.
  package func resolve(
    _ reader: inout OptionReader, cluster: ClusterConfiguration
  ) -> RegistryConfiguration? {
    var settings = RegistrySettings()
    settings.mirrors = reader.list(
      "registry-mirrors", flag: registryMirrors, default: [],
      of: "entries such as docker.io=https://mirror.example or *=http://10.0.0.1:5000"
    ) { RegistrySettings.Mirror($0) }
    settings.privateOrigins = reader.list(
      "private-registries", flag: privateRegistries, default: [],
      of: "host[:port] or http://host[:port] addresses", parse: RegistrySettings.origin)
    settings.tls = reader.value(
      "registry-ca-file", flag: registryCAFile, allowed: "a PEM file with certificates",
      parse: RegistrySettings.tls)
    let proxy = reader.variable("HTTPS_PROXY") ?? reader.variable("https_proxy")
    let exceptions = reader.variable("NO_PROXY") ?? reader.variable("no_proxy") ?? ""
    settings.proxies = proxy.flatMap { HTTPProxy($0) }.map { ProxyRules($0, except: exceptions) }

    let configuration = RegistryConfiguration(
      settings: settings, keyringFile: reader.string("registry-config", flag: registryConfig),
      readsPullSecrets: reader.bool("read-pull-secrets", flag: readPullSecrets, default: false),
      hasInvalidProxy: proxy != nil && settings.proxies == nil)
    if configuration.readsPullSecrets, cluster.access == nil {
      reader.reject(
        "read-pull-secrets", value: "true",
        allowed: "true with a service account's token or --kubeconfig")
    }
    return reader.bool("image-lookup", flag: imageLookup, default: true) ? configuration : nil
  }
}

/// The resolved `RegistryOptions`.
package struct RegistryConfiguration: Sendable {
  var settings: RegistrySettings
  var keyringFile: String?
  var readsPullSecrets: Bool
  /// Not an error, because clusters often set `HTTPS_PROXY` in every Pod for other programs.
  var hasInvalidProxy: Bool
}
