import Accounting
import LLMProtocols
import NIOHTTP1
import Providers

/// Identifies the caller by the service mesh's user header, by an API key, or by the header in which
/// a front end names its user.
struct AuthenticationMiddleware: Sendable {
  /// The mesh in front of the gateway must set this header and strip it from client requests.
  private static let userHeader = "X-Auth-Request-User"
  private static let maximumNameBytes = 256

  private let users: UserDirectory
  private let trustsUserHeader: Bool
  private let teamHeader: String?
  private let allowsAnonymous: Bool
  /// Whether to reject requests with an `Origin` header. Without authentication, any web page could
  /// otherwise use a gateway on its visitor's machine (CSRF).
  private let rejectsBrowserOrigins: Bool

  init(_ options: UserOptions, users: UserDirectory) {
    self.users = users
    trustsUserHeader = options.trustsUserHeader
    teamHeader = options.teamHeader
    allowsAnonymous = options.allowsAnonymous || options.reliesOnLoopback
    rejectsBrowserOrigins = options.reliesOnLoopback
  }

  func authenticate(_ context: RequestContext) async throws(APIError) {
    let headers =
      context.endpoint == .realtime
      ? RealtimeSubprotocols.credentials(context.headers) : context.headers
    let secret = Self.apiKey(headers)
    do throws(APIError) {
      let caller = try await users.caller(secret: secret, signedIn: signedIn(headers, context)) {
        header throws(APIError) in try frontEndUser(in: header, context)
      }
      context.caller = if let caller { caller } else { try anonymous(headers) }
    } catch {
      context.log.refusedKey = secret.flatMap(KeyRing.id)
      throw error
    }
    context.call.account = context.caller.account
  }

  private func signedIn(_ headers: HTTPHeaders, _ context: RequestContext) throws(APIError) -> (
    name: String, team: String?
  )? {
    guard trustsUserHeader, let user = try name(in: Self.userHeader, of: headers) else {
      return nil
    }
    guard let teamHeader else { return (user, nil) }
    context.providerHeaders.remove(name: teamHeader)
    return (user, try name(in: teamHeader, of: headers))
  }

  /// A front end may read its models and its spend for nobody, so that it can show why a chat fails.
  private func frontEndUser(in header: String, _ context: RequestContext) throws(APIError)
    -> String?
  {
    context.providerHeaders.remove(name: header)
    if let user = try name(in: header, of: context.headers) { return user }
    if context.endpoint == .models || context.call.path == "spend" { return nil }
    throw .forbidden(
      "This API key belongs to a front end, so the header \(header) must name the user.")
  }

  private func anonymous(_ headers: HTTPHeaders) throws(APIError) -> Caller {
    if rejectsBrowserOrigins, headers.contains(name: "origin") { throw .crossOrigin }
    guard allowsAnonymous else {
      throw .unauthenticated(
        users.keys == nil
          ? "The service mesh did not identify the user."
          : "An API key is required: Authorization: Bearer KEY.")
    }
    return users.anonymous
  }

  /// Returns the name of a user or a team, or nil if the header is missing or empty.
  private func name(in header: String, of headers: HTTPHeaders) throws(APIError) -> String? {
    let names = headers[header]
    guard let name = names.first, !name.isEmpty || names.count > 1 else { return nil }
    guard names.count == 1 else {
      throw .invalidRequest("\(header) appears more than once.")
    }
    guard name.utf8.count <= Self.maximumNameBytes else {
      throw .invalidRequest("\(header) is longer than \(Self.maximumNameBytes) bytes.")
    }
    return name
  }

  /// Reads the key from the headers that OpenAI, Anthropic and Azure clients use.
  private static func apiKey(_ headers: HTTPHeaders) -> String? {
    if let header = headers.first(name: "authorization") {
      let scheme = header.utf8.prefix { $0 != UInt8(ascii: " ") }
      let key = header.utf8[scheme.endIndex...].drop { $0 == UInt8(ascii: " ") }
      guard !key.isEmpty, Substring(scheme).lowercased() == "bearer" else { return nil }
      return String(Substring(key))
    }
    return headers.first(name: "x-api-key") ?? headers.first(name: "api-key")
  }
}
