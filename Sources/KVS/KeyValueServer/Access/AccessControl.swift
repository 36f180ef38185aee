import HTTPServer
import NIOHTTP1

/// Who may do what.
struct AccessControl: Sendable {
  /// Nil: there are no tokens.
  var tokens: TokenFile?
  /// A field that a proxy in front sets on requests that it has authenticated. Nil: there is none.
  var trustedHeader: String?
  /// Keys with this prefix can be read without credentials; nil if none can.
  var anonymousReadPrefix: String?

  private static let tokenRequired = "a token is needed, as a Bearer token or as a Basic password"

  /// Whether everybody may do everything.
  var isOpen: Bool { tokens == nil && trustedHeader == nil }

  /// - Parameter key: of the value; of a listing, the prefix.
  func check(_ permission: Permission, _ key: String, for context: borrowing RequestContext)
    throws(ErrorResponse)
  {
    if isOpen { return }
    let headers = context.headers
    if let trustedHeader,
      context.exchange.request.headers.first(name: trustedHeader)?.isEmpty == false
    {
      return
    }
    let isPublic =
      permission == .read && anonymousReadPrefix.map { key.utf8.starts(with: $0.utf8) } == true
    // A wrong token is reported even where none is needed, so that its owner notices.
    if isPublic, tokens == nil || headers.authorization == nil { return }
    guard let tokens else {
      throw .unauthorized("the request was not authenticated by the proxy in front")
    }
    guard let authorization = headers.authorization else {
      throw .unauthorized(Self.tokenRequired)
    }
    guard let credentials = Credentials(authorization) else {
      throw .unauthorized(Self.tokenRequired, error: "invalid_request")
    }
    // Prevents CSRF: a browser adds remembered Basic credentials to the requests of any page.
    if credentials.isBasic, permission == .write, headers.origin != nil {
      throw ErrorResponse(.forbidden, "changes from a browser need a Bearer token")
    }
    let grants = tokens.grants(of: credentials.token)
    if grants.isEmpty { throw .unauthorized("the token is not known", error: "invalid_token") }
    guard isPublic || grants.contains(where: { $0.allows(permission, key) }) else {
      let object = permission == .list ? "keys of this prefix" : "this key"
      throw ErrorResponse(
        .forbidden, "the token has no \(permission.rawValue) permission for \(object)")
    }
  }
}

/// What a token may allow.
enum Permission: String, CaseIterable, Sendable, Hashable {
  /// GET and HEAD of values.
  case read
  /// POST, PUT, DELETE, MKCOL, LOCK and UNLOCK.
  case write
  /// Listings of keys.
  case list
}
