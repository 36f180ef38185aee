import Core
import HTTPClient
import JSON
import NIOHTTP1

/// Reads images from one repository on one server, with one login.
struct RepositoryClient: Sendable {
  /// What a client presents when the server asks for authentication.
  enum Login: Sendable {
    case anonymous
    /// The `Authorization` value for Basic authentication.
    case password(String)
    /// A short-lived password, which is fetched when it is needed.
    case cloud(CloudIdentity, CloudRegistry)
  }

  /// What clients share. Keys begin with a client's `scope`.
  struct Caches: Sendable {
    /// Keeps the progress of failed look-ups: Docker Hub's rate limit counts each manifest read.
    let documents = BoundedCache<[ContentDigest], ImageDocument>(capacity: 512)
    /// A token is valid for at least 60 seconds.
    let tokens = BoundedCache<ContentDigest, RegistryTransport.Authorization>(
      capacity: 64, lifetime: .seconds(60))
  }

  let endpoint: RegistryEndpoint
  let login: Login
  /// Identifies the endpoint and the password without containing the latter.
  let scope: ContentDigest
  private let repository: String
  private let transport: RegistryTransport
  private let caches: Caches

  init(
    _ endpoint: RegistryEndpoint, repository: String, login: Login,
    transport: RegistryTransport, caches: Caches
  ) {
    self.endpoint = endpoint
    self.login = login
    self.repository = repository
    self.transport = transport
    self.caches = caches
    // Cached images outlive the cloud identity's passwords.
    let user =
      switch login {
      case .anonymous: ""
      case .password(let value): value
      case .cloud: "cloud"
      }
    let identity = "\(endpoint.origin)\(endpoint.path)\(endpoint.query) \(user)"
    scope = ContentDigest(of: Array(identity.utf8))
  }

  /// Returns the digest that a tag points to now. `HEAD` is exempt from Docker Hub's rate limit.
  func digest(ofTag tag: String) async throws -> ContentDigest {
    let head = try await send(.HEAD, "manifests/\(tag)")
    if head.status != 405 { try check(head) }
    if let text = head.headers.first(name: "docker-content-digest"),
      let digest = ContentDigest(text)
    {
      return digest
    }
    let bytes = try await read("manifests/\(tag)")
    let digest = ContentDigest(of: bytes)
    caches.documents[[scope, digest]] = try ImageDocument(parsing: bytes)
    return digest
  }

  /// Returns the configuration of a manifest. Of an index, returns that of one architecture, or else the one that
  /// its platforms share.
  func configuration(of digest: ContentDigest, for architecture: String?, depth: Int = 0)
    async throws -> ImageConfiguration
  {
    switch try await document(digest, in: "manifests") {
    case .manifest(let blob):
      if case .configuration(let found) = try await document(blob, in: "blobs") { return found }
    case .index(let platforms) where depth < 2:
      return try await commonConfiguration(
        of: platforms.manifests(for: architecture), for: architecture, depth: depth + 1)
    default: break
    }
    throw ImageDocument.notAnImage
  }

  private func commonConfiguration(
    of platforms: [ContentDigest], for architecture: String?, depth: Int
  ) async throws -> ImageConfiguration {
    try await withThrowingTaskGroup(of: ImageConfiguration.self) { group in
      for platform in platforms {
        group.addTask { try await configuration(of: platform, for: architecture, depth: depth) }
      }
      var found: Set<ImageConfiguration> = []
      var failure = ImageDocument.notForLinux
      while let result = await group.nextResult() {
        do {
          found.insert(try result.get())
        } catch let error as RegistryError where error.kind == .notFound {
          // A mirror may hold only the platform that its cluster uses.
          failure = error
        }
      }
      guard let configuration = found.first else { throw failure }
      guard found.count == 1 else {
        throw RegistryError(
          .invalid,
          "its command or stop signal differs between linux/amd64 and linux/arm64; "
            + "select one with the nodeSelector kubernetes.io/arch")
      }
      return configuration
    }
  }

  private func document(_ digest: ContentDigest, in folder: String) async throws -> ImageDocument {
    if let known = caches.documents[[scope, digest]] { return known }
    let bytes = try await read("\(folder)/\(digest)")
    guard digest.matches(bytes) else {
      throw RegistryError(
        .invalid, "\(endpoint.origin) sent content that does not match its digest")
    }
    let document = try ImageDocument(parsing: bytes)
    caches.documents[[scope, digest]] = document
    return document
  }

  // MARK: Requests

  private func read(_ path: String) async throws -> [UInt8] {
    let response = try await send(.GET, path)
    try check(response)
    return response.body
  }

  /// Sends a request, and repeats it once if the server asks for authentication.
  private func send(_ method: HTTPMethod, _ path: String) async throws -> RegistryTransport.Response
  {
    var request = RegistryTransport.Request(
      method: method, origin: endpoint.origin, target: "\(endpoint.path)/\(path)\(endpoint.query)",
      authorization: caches.tokens[scope], mayReachListedOrigins: isListed)
    let response = try await transport.send(request)
    guard response.status == 401, let value = try await authorization(for: response) else {
      return response
    }
    request.authorization = .init(origin: response.origin, value: value)
    caches.tokens[scope] = request.authorization
    return try await transport.send(request)
  }

  private var isListed: Bool { transport.settings.listedOrigins.contains(endpoint.origin) }

  /// Responds to a 401 (https://distribution.github.io/distribution/spec/auth/token/).
  private func authorization(for response: RegistryTransport.Response) async throws -> String? {
    let challenges = response.headers["www-authenticate"].flatMap(AuthenticationChallenge.parse)
    guard let bearer = challenges.first(where: { $0.scheme == "bearer" })?.parameters else {
      guard challenges.contains(where: { $0.scheme == "basic" }) else { return nil }
      return try await password(askedBy: response.origin, for: response.origin)
    }
    let realm = try RegistryTransport.resolve(bearer["realm"] ?? "", from: response.origin)
    let scopes = (bearer["scope"] ?? "repository:\(repository):pull").split(separator: " ")
    var query = scopes.map { "scope=\(PercentEncoding.encode(String($0)))" }
    if let service = bearer["service"] {
      query.append("service=\(PercentEncoding.encode(service))")
    }
    let target =
      realm.target + (realm.target.contains("?") ? "&" : "?") + query.joined(separator: "&")
    let password = try await password(askedBy: response.origin, for: realm.origin)
    let granted = try await transport.send(
      .init(
        origin: realm.origin, target: target,
        authorization: password.map { .init(origin: realm.origin, value: $0) },
        mayReachListedOrigins: isListed))
    try check(granted)
    let root = try? JSONDocument(parsing: granted.body, limits: .init(values: 1024)).root
    let tokens = ["token", "access_token"].compactMap { root?[$0]?.string }
    guard let token = tokens.first(where: { !$0.isEmpty }), token.utf8.count <= 16 << 10,
      token.utf8.allSatisfy({ (0x21...0x7e).contains($0) })
    else { throw RegistryError(.invalid, "\(granted.origin) sent no valid token") }
    return "Bearer \(token)"
  }

  /// Returns the Basic `Authorization` value, or `nil` if `recipient` must not get it.
  ///
  /// - Parameters:
  ///   - challenger: The server that responded with 401.
  ///   - recipient: That server, or the token server that it names.
  private func password(
    askedBy challenger: HTTPOrigin, for recipient: HTTPOrigin
  ) async throws(RegistryError) -> String? {
    // The target of a redirect gets an anonymous token at most.
    guard challenger == endpoint.origin else { return nil }
    switch login {
    case .anonymous: return nil
    case .password(let value): return value
    case .cloud(let identity, let registry):
      // These registries are their own token servers.
      guard recipient == endpoint.origin else { return nil }
      guard isListed || !registry.needsListing else {
        throw RegistryError(
          .denied,
          "\(endpoint.name) needs credentials: if the webhook's cloud identity should log in to "
            + "it, add it to \(Remedy.listing)")
      }
      return try await identity.authorization(for: registry)
    }
  }

  private func check(_ response: RegistryTransport.Response) throws(RegistryError) {
    let event = "\(response.origin) responded with status \(response.status)"
    switch response.status {
    case 200: return
    case 401, 403:
      let reason =
        switch login {
        case .anonymous: "needs credentials from \(Remedy.login)"
        case .password: "the credentials for \(endpoint.name) do not allow it"
        case .cloud(_, let registry): "the webhook's cloud identity lacks \(registry.permission)"
        }
      throw RegistryError(.denied, "\(event): the image does not exist, or \(reason)")
    case 404: throw RegistryError(.notFound, "\(event): it has no such image")
    case 429:
      throw RegistryError(
        .unavailable,
        "\(event), a rate limit: set \(Remedy.mirror), or log in with \(Remedy.login)",
        isTemporary: true)
    case 408, 500...: throw RegistryError(.unavailable, event, isTemporary: true)
    default: throw RegistryError(.invalid, event)
    }
  }
}
