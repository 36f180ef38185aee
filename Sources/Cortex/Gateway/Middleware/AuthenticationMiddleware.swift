import Accounting
import LLMProtocols
import NIOHTTP1
import Providers
import ServiceKit

/// Identifies the caller by an API key, a token, a trusted proxy's user header, or the header in which
/// a front end names its user.
struct AuthenticationMiddleware: Sendable {
  /// The proxy in front of the gateway must set this header and strip it from client requests.
  private static let userHeader = "X-Auth-Request-User"
  private static let maximumNameBytes = 256

  private let users: UserDirectory
  private let trustsUserHeader: Bool
  private let teamHeader: String?
  private let allowsAnonymous: Bool
  private let browsers: BrowserGuard

  init(_ options: UserOptions, users: UserDirectory, browsers: BrowserGuard) {
    self.users = users
    trustsUserHeader = options.trustsUserHeader
    teamHeader = options.teamHeader
    allowsAnonymous = options.allowsAnonymous || options.reliesOnLoopback
    self.browsers = browsers
  }

  /// Returns the headers that only the trusted proxy may send, in lower case.
  static func proxyHeaders(_ options: UserOptions) -> [String] {
    options.trustsUserHeader
      ? [userHeader, options.teamHeader].compactMap { $0?.lowercased() } : []
  }

  func authenticate(_ context: RequestContext) async throws(APIError) {
    let headers =
      context.endpoint == .realtime
      ? RealtimeSubprotocols.credentials(context.headers) : context.headers
    let credentials = Self.credentials(headers)
    do throws(APIError) {
      let caller = try await users.caller(
        credentials: credentials, proxied: proxied(headers, context)
      ) {
        header throws(APIError) in try frontEndUser(in: header, context)
      }
      context.caller = if let caller { caller } else { try anonymous(headers) }
    } catch {
      context.log.refusedKey = credentials.lazy.compactMap(KeyRing.id).first
      context.log.refusal = error.error.message
      throw error
    }
    context.call.account = context.caller.account
  }

  private func proxied(_ headers: HTTPHeaders, _ context: RequestContext) throws(APIError)
    -> SignedInUser?
  {
    guard trustsUserHeader, let user = try name(in: Self.userHeader, of: headers) else {
      return nil
    }
    guard let teamHeader else { return SignedInUser(name: user, teams: nil) }
    context.providerHeaders.remove(name: teamHeader)
    return SignedInUser(name: user, teams: try name(in: teamHeader, of: headers).map { [$0] } ?? [])
  }

  /// A front end reads its models for nobody, whomever it names. It may read its spend so too.
  private func frontEndUser(in header: String, _ context: RequestContext) throws(APIError)
    -> String?
  {
    context.providerHeaders.remove(name: header)
    if context.endpoint == .models { return nil }
    if let user = try name(in: header, of: context.headers) { return user }
    if context.call.path == "spend" { return nil }
    throw .forbidden(
      "This API key belongs to a front end, so the header \(header) must name the user.")
  }

  private func anonymous(_ headers: HTTPHeaders) throws(APIError) -> Caller {
    guard allowsAnonymous else {
      switch (users.keys, users.tokens) {
      case (nil, nil): throw .unauthenticated("The proxy did not identify the user.")
      case (_, nil): throw .unauthenticated("An API key is required: Authorization: Bearer KEY.")
      default: throw .unauthenticated("An API key or a JWT is required: Authorization: Bearer KEY.")
      }
    }
    if let refusal = browsers.refusal(of: headers) { throw .forbidden(refusal) }
    return users.anonymous
  }

  /// Returns the name of a user or a team, or nil if the header is missing or empty.
  private func name(in header: String, of headers: HTTPHeaders) throws(APIError) -> String? {
    let names = headers[header]
    // A proxy adds the header once for each copy of a token.
    guard let name = names.first, names.allSatisfy({ $0 == name }) else {
      if names.isEmpty { return nil }
      throw .invalidRequest("\(header) appears more than once, with different values.")
    }
    guard name.utf8.count <= Self.maximumNameBytes else {
      throw .invalidRequest("\(header) is longer than \(Self.maximumNameBytes) bytes.")
    }
    return name.isEmpty ? nil : name
  }

  /// Reads the different keys and tokens from the headers that OpenAI, Anthropic and Azure clients use.
  private static func credentials(_ headers: HTTPHeaders) -> [String] {
    var found: [String] = []
    if let header = headers.first(name: "authorization") {
      let scheme = header.utf8.prefix { $0 != UInt8(ascii: " ") }
      let value = header.utf8[scheme.endIndex...].drop { $0 == UInt8(ascii: " ") }
      if !value.isEmpty, Substring(scheme).lowercased() == "bearer" {
        found.append(String(Substring(value)))
      }
    }
    for name in ["x-api-key", "api-key"] {
      if let value = headers.first(name: name), !found.contains(value) { found.append(value) }
    }
    return found
  }
}
