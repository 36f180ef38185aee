/// The reason why a request could not be read, or its response could not be sent.
package enum HTTPServerError: Error, Sendable, Hashable {
  /// The connection is closed.
  case closed
  /// The client closed its side before the end of the body.
  case incompleteBody
  /// The body's framing is not valid HTTP/1.1.
  case malformed
  /// The client sent nothing for too long.
  case timedOut
  /// The response body is longer or shorter than declared. This is a bug in the request handler.
  case lengthMismatch
}
