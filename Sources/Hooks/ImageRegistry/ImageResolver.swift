import Core
package import NIOCore
import Synchronization

/// An image's digest and how to run it.
package struct ResolvedImage: Sendable {
  /// The digest of the index, or of the manifest if the image has only one platform.
  package let digest: ContentDigest
  package let configuration: ImageConfiguration
  /// Why the registry could not confirm the tag, if this is the result of an earlier look-up.
  package internal(set) var staleReason: RegistryError?
}

/// Reads images from their mirrors or registries, and caches them.
///
/// A digest is read once. A tag is checked on every call with one `HEAD` request, so a Pod that is
/// created just after a push gets the new image. After any failure, the tag's last
/// known image is returned with the reason. Results are never shared between tenants or credentials.
package final class ImageResolver: Sendable {
  private struct Key: Hashable {
    let tenant: String
    let image: String
    let architecture: String?
    let scopes: [ContentDigest]
  }

  /// A look-up in progress.
  private struct Flight {
    let started = ContinuousClock.now
    let task: SharedTask<Result<ResolvedImage, RegistryError>>
  }

  /// Bounds the memory for responses.
  private static let maximumRunningFlights = 32
  /// The most look-ups of one tenant that run or wait.
  static let maximumFlightsPerTenant = 512
  private static let flightTimeout = Duration.seconds(30)
  private static let tooManyFlights = RegistryError(
    .timeout, "the namespace has too many image lookups in progress, but a retry may succeed")

  private let transport: RegistryTransport
  private let caches = RepositoryClient.Caches()
  private let images = BoundedCache<Key, ResolvedImage>(capacity: 512, owner: { $0.tenant })
  /// The latest failure of each image, which a caller that timed out would otherwise never see.
  private let failures = BoundedCache<Key, String>(capacity: 64, lifetime: .seconds(1200))
  private let flights = Mutex<[Key: Flight]>([:])
  private let share = FairShare(
    "image lookups", slots: maximumRunningFlights, waitingPerKey: maximumFlightsPerTenant)

  package init(_ settings: RegistrySettings, eventLoop: any EventLoop) {
    transport = RegistryTransport(settings, eventLoop: eventLoop)
  }

  /// Returns an image's digest and configuration. Concurrent calls share one look-up.
  ///
  /// - Parameters:
  ///   - image: The image to read.
  ///   - architecture: The platform to read of an index. Nil reads amd64 and arm64, which must agree.
  ///   - keyring: The passwords to try before anonymous access and the cloud identity.
  ///   - tenant: Who asks, such as a namespace. Tenants take turns.
  ///   - timeout: How long to wait. The look-up continues afterwards, so that a retry succeeds.
  /// - Returns: The image's configuration. If the look-up fails or is too slow, it is the last
  ///   known one, with `staleReason` set.
  /// - Throws: `RegistryError` in those cases if no earlier result is cached.
  package func resolve(
    _ image: ImageReference, architecture: String? = nil, keyring: RegistryKeyring, tenant: String,
    timeout: Duration
  ) async throws(RegistryError) -> ResolvedImage {
    let clients = clients(for: image, keyring: keyring, tenant: tenant)
    let key = Key(
      tenant: tenant, image: "\(image)", architecture: architecture,
      scopes: clients.joined().map(\.scope))
    if image.digest != nil, let known = images[key] { return known }
    do throws(RegistryError) {
      let flight = try flight(for: key) {
        try await self.read(image, from: clients, key: key)
      }
      // With a result to fall back on, later callers do not wait again for the same slow request.
      let wait = images[key] == nil ? timeout : timeout - flight.started.duration(to: .now)
      if let result = await flight.task.value(within: wait) { return try result.get() }
      let advice = "check the webhook's egress to \(image.registry), or set \(Remedy.mirror)"
      throw RegistryError(
        .timeout,
        "the registry did not respond in time, but a retry may succeed; "
          + (failures[key].map { "the last failure was: \($0)" } ?? "if not, \(advice)"))
    } catch {
      guard var known = images[key] else { throw error }
      known.staleReason = error
      return known
    }
  }

  /// Returns the clients to try, grouped by server.
  private func clients(
    for image: ImageReference, keyring: RegistryKeyring, tenant: String
  ) -> [[RepositoryClient]] {
    var transport = transport
    transport.tenant = tenant
    let endpoints = transport.settings.endpoints(for: image)
    return endpoints.map { endpoint in
      transport.isLastServer = endpoint == endpoints.last
      let passwords = keyring.authorizations(registry: endpoint.name, repository: image.repository)
      var logins = passwords.map(RepositoryClient.Login.password) + [.anonymous]
      // It comes last, so that public images do not depend on an identity service.
      if let identity = transport.settings.cloudIdentity,
        let registry = CloudRegistry(endpoint.origin)
      {
        logins.append(.cloud(identity, registry))
      }
      return logins.map {
        RepositoryClient(
          endpoint, repository: image.repository, login: $0, transport: transport, caches: caches)
      }
    }
  }

  /// Joins the look-up for `key`, or starts it.
  private func flight(
    for key: Key, _ read: @escaping @Sendable () async throws -> ResolvedImage
  ) throws(RegistryError) -> Flight {
    let flight: Flight? = flights.withLock { flights in
      if let running = flights[key] { return running }
      guard flights.keys.count(where: { $0.tenant == key.tenant }) < Self.maximumFlightsPerTenant
      else { return nil }
      let task = SharedTask<Result<ResolvedImage, RegistryError>> {
        defer { self.flights.withLock { $0[key] = nil } }
        do {
          let deadline = SystemTime().now + Self.flightTimeout
          let image = try await self.share.run(for: key.tenant, deadline: deadline) {
            try await withDeadline(.now + Self.flightTimeout, read)
          }
          return .success(image)
        } catch is FairShare.Throttled {
          return .failure(Self.tooManyFlights)
        } catch {
          return .failure(RegistryError(error))
        }
      }
      flights[key] = Flight(task: task)
      return flights[key]
    }
    guard let flight else { throw Self.tooManyFlights }
    return flight
  }

  private func read(
    _ image: ImageReference, from servers: [[RepositoryClient]], key: Key
  ) async throws(RegistryError) -> ResolvedImage {
    var errors: [RegistryError] = []
    var summary: String { errors.map(\.description).joined(separator: "; then ") }
    for clients in servers {
      do throws(RegistryError) {
        let resolved = try await read(image, tryingLoginsOf: clients, key: key)
        images[key] = resolved
        failures[key] = nil
        return resolved
      } catch {
        errors.append(error)
        failures[key] = summary
      }
    }
    let kind = errors.contains(where: \.isOutage) ? .unavailable : errors.first?.kind ?? .invalid
    throw RegistryError(kind, summary, isTemporary: errors.contains(where: \.isTemporary))
  }

  private func read(
    _ image: ImageReference, tryingLoginsOf clients: [RepositoryClient], key: Key
  ) async throws(RegistryError) -> ResolvedImage {
    var refusal: RegistryError?
    var anonymousRefusal: RegistryError?
    for client in clients {
      do {
        let digest =
          if let pinned = image.digest { pinned } else { try await client.digest(ofTag: image.tag) }
        if let known = images[key], known.digest == digest { return known }
        return ResolvedImage(
          digest: digest,
          configuration: try await client.configuration(of: digest, for: key.architecture))
      } catch let error as RegistryError where [.denied, .notFound].contains(error.kind) {
        // Some registries hide private images behind a 404.
        if case .anonymous = client.login {
          anonymousRefusal = error
        } else {
          refusal = refusal ?? error
        }
      } catch {
        throw RegistryError(error)
      }
    }
    throw refusal ?? anonymousRefusal ?? ImageDocument.notAnImage
  }
}
