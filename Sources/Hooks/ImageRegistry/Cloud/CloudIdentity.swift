import CloudCredentials
package import Core
package import Logging
package import NIOCore
import Synchronization

/// Gets and caches registry passwords from the process's identity on AWS, Google Cloud or Azure.
///
/// It is configured by the environment variables of the providers' SDKs. It contacts an identity
/// service only after that provider's registry has refused anonymous access.
package final class CloudIdentity: Sendable {
  private let amazon: AmazonLogin
  private let google: GoogleLogin
  private let azure: AzureLogin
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
    google = GoogleLogin(environment: environment, httpClient: client(), time: time)
    azure = AzureLogin(environment: environment, httpClient: client(), time: time)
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
        case .google: try await google.password()
        case .azure(let host): try await azure.password(host: host)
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
}
