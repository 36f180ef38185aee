import Accounting
import LLMProtocols
import NIOHTTP1
import Providers

/// Identifies the caller by the service mesh's user header or by an API key.
struct AuthenticationMiddleware: Sendable {
  /// The mesh in front of the gateway must set this header and strip it from client requests.
  private static let userHeader = "x-auth-request-user"
  private static let maximumNameBytes = 256

  let trustsUserHeader: Bool
  let keys: KeyRing?
  let allowsAnonymous: Bool
  /// Whether to reject requests with an `Origin` header. Without authentication, any web page could
  /// otherwise use a gateway on its visitor's machine (CSRF).
  let rejectsBrowserOrigins: Bool

  func authenticate(_ context: RequestContext) throws(APIError) {
    context.caller = try caller(
      of: context.endpoint == .realtime
        ? RealtimeSubprotocols.credentials(context.headers) : context.headers)
    context.call.account = context.caller.account
  }

  private func caller(of headers: HTTPHeaders) throws(APIError) -> Caller {
    if trustsUserHeader, let user = try meshUser(headers) { return user }
    guard let keys else {
      guard !rejectsBrowserOrigins || !headers.contains(name: "origin") else { throw .crossOrigin }
      guard allowsAnonymous else {
        throw .unauthenticated("The service mesh did not identify the user.")
      }
      return .anonymous
    }
    guard let key = Self.apiKey(headers) else {
      guard allowsAnonymous else {
        throw .unauthenticated("An API key is required: Authorization: Bearer KEY.")
      }
      return .anonymous
    }
    return try keys.caller(with: key)
  }

  private func meshUser(_ headers: HTTPHeaders) throws(APIError) -> Caller? {
    let names = headers[Self.userHeader]
    guard let name = names.first, !name.isEmpty || names.count > 1 else { return nil }
    guard names.count == 1 else {
      throw .invalidRequest("X-Auth-Request-User appears more than once.")
    }
    guard name.utf8.count <= Self.maximumNameBytes else {
      throw .invalidRequest("X-Auth-Request-User is longer than \(Self.maximumNameBytes) bytes.")
    }
    return Caller(meshUser: name)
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
