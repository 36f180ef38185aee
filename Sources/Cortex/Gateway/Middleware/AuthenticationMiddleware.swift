import Accounting
import LLMProtocols
import NIOHTTP1
import Providers

/// Identifies the caller by the service mesh's user header or by an API key, which may
/// speak for a person.
struct AuthenticationMiddleware: Sendable {
  /// The mesh in front of the gateway must set this header and strip it from client requests.
  private static let userHeader = "X-Auth-Request-User"
  private static let maximumNameBytes = 256

  let trustsUserHeader: Bool
  let keys: KeyRing?
  let allowsAnonymous: Bool
  /// The grants of callers without a key, unless the keys file names them.
  let defaultTools: Set<ToolGrant>
  /// Whether to reject requests with an `Origin` header. Without authentication, any web page could
  /// otherwise use a gateway on its visitor's machine (CSRF).
  let rejectsBrowserOrigins: Bool

  func authenticate(_ context: RequestContext) throws(APIError) {
    let headers =
      context.endpoint == .realtime
      ? RealtimeSubprotocols.credentials(context.headers) : context.headers
    do {
      context.caller = try caller(of: headers)
    } catch {
      context.log.refusedKey = Self.apiKey(headers).flatMap(KeyRing.id)
      throw error
    }
    if let header = context.caller.userHeader, let person = try name(in: header, of: headers) {
      context.caller = context.caller.speaking(for: person)
      context.providerHeaders.remove(name: header)
    }
    context.call.account = context.caller.account
  }

  private func caller(of headers: HTTPHeaders) throws(APIError) -> Caller {
    if trustsUserHeader, let user = try name(in: Self.userHeader, of: headers) {
      return Caller(meshUser: user, tools: keys?.tools(ofUser: user) ?? defaultTools)
    }
    guard let keys else {
      guard !rejectsBrowserOrigins || !headers.contains(name: "origin") else { throw .crossOrigin }
      guard allowsAnonymous else {
        throw .unauthenticated("The service mesh did not identify the user.")
      }
      return Caller(anonymousWith: defaultTools)
    }
    guard let key = Self.apiKey(headers) else {
      guard allowsAnonymous else {
        throw .unauthenticated("An API key is required: Authorization: Bearer KEY.")
      }
      return Caller(anonymousWith: defaultTools)
    }
    return try keys.caller(with: key)
  }

  /// Returns the name of a user, or nil if the header is missing or empty.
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
