import NIOHTTP1
import ObjectStore

/// An HTTP error response. Handlers throw it, and ``KeyValueService`` sends it.
struct ErrorResponse: Error, Sendable, Hashable {
  let status: HTTPResponseStatus
  /// One line that tells the client what is wrong and what is allowed.
  var message: String
  /// A JSON document to send instead of the message.
  var json: [UInt8]?
  /// The `WWW-Authenticate` headers of a 401.
  var challenges: [String] = []
  /// The `Allow` header of a 405.
  var allow: String?
  /// The `Accept-Encoding` header of a 415.
  var acceptEncoding: String?
  /// The `Retry-After` header of a 503, in seconds.
  var retryAfter: Int?
  /// The `Content-Range` header of a 416.
  var contentRange: String?

  init(_ status: HTTPResponseStatus, _ message: String) {
    self.status = status
    self.message = message
  }

  static func badRequest(_ message: String) -> ErrorResponse { ErrorResponse(.badRequest, message) }
  static let notFound = ErrorResponse(.notFound, "Not Found")
  static let preconditionFailed = ErrorResponse(.preconditionFailed, "Precondition Failed")

  static func tooLarge(limit: Int) -> ErrorResponse {
    ErrorResponse(.payloadTooLarge, "the value is larger than \(limit) bytes")
  }

  static func methodNotAllowed(_ allow: String) -> ErrorResponse {
    var response = ErrorResponse(.methodNotAllowed, "only \(allow) are allowed here")
    response.allow = allow
    return response
  }

  static let unsupportedEncoding: ErrorResponse = {
    var response = ErrorResponse(
      .unsupportedMediaType, "content-encoding is not supported: send the value unencoded")
    response.acceptEncoding = "identity"
    return response
  }()

  /// Returns a 401. `error` is a code from RFC 6750, section 3.1, or nil if no token was sent.
  static func unauthorized(_ message: String, error: String? = nil) -> ErrorResponse {
    var response = ErrorResponse(.unauthorized, message)
    let bearer = #"Bearer realm="http-kvs""# + (error.map { #", error="\#($0)""# } ?? "")
    response.challenges = [bearer, #"Basic realm="http-kvs""#]
    return response
  }

  /// Maps a storage backend error to a response. Server names, paths and accounts go only to the
  /// log.
  init(_ error: ObjectStoreError, maximumValueBytes: Int) {
    self =
      switch error.kind {
      case .conditionFailed: .preconditionFailed
      case .tooLarge: .tooLarge(limit: maximumValueBytes)
      case .sourceFailed: .badRequest("the body is incomplete: nothing was stored")
      case .invalidKey: .badRequest(error.message)
      case .conflict: ErrorResponse(.conflict, error.message)
      case .unsupported: ErrorResponse(.notImplemented, error.message)
      case .full: ErrorResponse(.insufficientStorage, "the store is full: nothing was stored")
      // Not a 401 or 403: the rejected credentials are the server's, not the client's.
      case .denied: ErrorResponse(.badGateway, "the store denied access: see the log of http-kvs")
      case .unavailable: ErrorResponse(.serviceUnavailable, "the store is not responding")
      case .busy: ErrorResponse(.serviceUnavailable, "the store is busy")
      case .cancelled: ErrorResponse(.serviceUnavailable, "the service is shutting down")
      case .corrupt: ErrorResponse(.internalServerError, "the value is corrupt")
      case .format: ErrorResponse(.internalServerError, error.message)
      }
    if status == .serviceUnavailable { retryAfter = error.retryAfter }
    if error.mayHaveRun { message += "; the change may have been applied, or may still be" }
  }
}
