package import ServiceKit

/// How an injected sidecar reaches the store API.
package struct StoreRoute: Sendable {
  /// The Service's ClusterIP and port, unless `--store-address` overrides them.
  let address: ListenAddress
  /// The name in the serving certificate, which is also the audience of the sidecar's token.
  let serverName: String
  /// The PEM of the CAs that the sidecar trusts for its whole life.
  let trustBundle: String

  /// The sidecar's environment variable with ``trustBundle``.
  package static let trustBundleVariable = "STORE_CA"
  /// Where the projected service account token is mounted in the sidecar.
  static let tokenDirectory = "/var/run/secrets/hippocampus-store"
  static let tokenFileName = "token"
  static let authorityFileName = "ca.crt"
  /// Where the sidecar keeps the token that the webhook issues.
  static let stateDirectory = "/var/run/secrets/hippocampus-state"

  package init(address: ListenAddress, serverName: String, trustBundle: String) {
    self.address = address
    self.serverName = serverName
    self.trustBundle = trustBundle
  }

  var arguments: [String] {
    [
      "--store-address", address.description, "--store-server-name", serverName,
      "--store-token-file", "\(Self.tokenDirectory)/\(Self.tokenFileName)",
      "--store-state-file", "\(Self.stateDirectory)/credentials",
      "--api-server-ca-file", "\(Self.tokenDirectory)/\(Self.authorityFileName)",
    ]
  }
}
