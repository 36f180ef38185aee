import CloudCredentials
package import Core
import FoundationEssentials
import HTTPClient
import JSON
package import Logging
package import NIOCore
import Synchronization

/// Gets and caches registry passwords from the process's identity on AWS, Google Cloud or Azure.
///
/// It is configured by the environment variables of the providers' SDKs. It contacts an identity
/// service only after that provider's registry has refused anonymous access.
package final class CloudIdentity: Sendable {
  private let amazon: AmazonLogin
  private let google: GoogleIdentity
  private let azure: AzureIdentity
  private let httpClient: CredentialHTTPClient
  private let time: any TimeSource
  private let logger: Logger
  /// Tenants cannot fill this: a key is an ECR region that has responded, or a listed registry.
  private let passwords = Mutex<[CloudRegistry: CredentialCache<CloudPassword>]>([:])
  /// The registries for which there has been a password, so that a failure is an outage.
  private let proven = Mutex<Set<CloudRegistry>>([])

  /// - Parameters:
  ///   - environment: The process's environment variables.
  ///   - settings: Its CAs and proxies also apply to the identity services.
  ///   - eventLoop: Runs the connections.
  ///   - time: The clock for signatures and expiry.
  ///   - logger: Receives the reasons for failures.
  package init(
    environment: [String: String], settings: RegistrySettings, eventLoop: any EventLoop,
    time: any TimeSource, logger: Logger
  ) {
    let environment = environment.filter { !$0.value.isEmpty }
    func client(trusting file: String? = nil) -> CredentialHTTPClient {
      CredentialHTTPClient(
        eventLoopGroup: eventLoop, tls: settings.tls, authorityFile: file, proxies: settings.proxies
      )
    }
    amazon = AmazonLogin(
      environment: AWSEnvironment(environment),
      httpClient: client(trusting: environment["AWS_CA_BUNDLE"]), time: time)
    httpClient = client()
    google = GoogleIdentity(environment: environment, httpClient: httpClient, time: time)
    // A token for this audience cannot manage Azure resources.
    azure = AzureIdentity(
      audience: "https://containerregistry.azure.net", environment: environment,
      httpClient: httpClient, time: time)
    self.time = time
    self.logger = logger
  }

  /// Returns the `Authorization` value for Basic authentication.
  ///
  /// - Throws: `denied` if the identity has never worked for this registry, or else `unavailable`.
  ///   Tenants see the error, so only the log names roles, files and servers.
  func authorization(for registry: CloudRegistry) async throws(RegistryError) -> String {
    do throws(CredentialError) {
      return try await cache(for: registry).current().authorization
    } catch {
      throw RegistryError(
        proven.withLock { $0.contains(registry) } ? .unavailable : .denied,
        "the registry needs credentials, and the webhook got none from its cloud identity, which "
          + "needs \(registry.permission); the webhook's log has the reason")
    }
  }

  private func cache(for registry: CloudRegistry) -> CredentialCache<CloudPassword> {
    passwords.withLock { passwords in
      if let known = passwords[registry] { return known }
      // The cycle is harmless: the identity lives as long as the process.
      let cache = CredentialCache<CloudPassword>(clock: time) { () async throws(CredentialError) in
        try await self.fetch(for: registry)
      }
      passwords[registry] = cache
      return cache
    }
  }

  private func fetch(for registry: CloudRegistry) async throws(CredentialError) -> CloudPassword {
    do throws(CredentialError) {
      let password =
        switch registry {
        case .amazon(let region, let host): try await amazon.password(region: region, apiHost: host)
        case .google: try await googlePassword()
        case .azure(let host): try await azurePassword(host: host)
        }
      proven.withLock { _ = $0.insert(registry) }
      return password
    } catch {
      logger.warning(
        "the cloud identity gave no registry password",
        metadata: ["registry": "\(registry)", "reason": "\(error)"])
      throw error
    }
  }

  /// See https://cloud.google.com/artifact-registry/docs/docker/authentication#token.
  private func googlePassword() async throws(CredentialError) -> CloudPassword {
    let token = try await google.token()
    return CloudPassword(Data("oauth2accesstoken:\(token.value)".utf8), like: token)
  }

  /// The registry exchanges a token of Microsoft Entra ID for a password of its own. See
  /// https://github.com/Azure/acr/blob/main/docs/AAD-OAuth.md.
  private func azurePassword(host: String) async throws(CredentialError) -> CloudPassword {
    let token = try await azure.token()
    let response = try await httpClient.post(
      form: ["grant_type": "access_token", "service": host, "access_token": token.value],
      to: HTTPOrigin(usesTLS: true, host: host), path: "/oauth2/exchange")
    // This user name marks the password as a refresh token.
    let login = "00000000-0000-0000-0000-000000000000:\(try response.token("refresh_token"))"
    return CloudPassword(Data(login.utf8), like: token)
  }
}
