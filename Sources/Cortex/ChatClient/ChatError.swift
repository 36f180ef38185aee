/// A failure of `cortex-api chat`, with a message for the user and an exit code.
package struct ChatError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The raw values are exit codes from sysexits.h.
  package enum Kind: Int32, Sendable, CaseIterable {
    /// The request is invalid, for example because of an unknown model or a question that is too
    /// long.
    case refused = 65
    /// The connection failed.
    case unreachable = 68
    /// The server or its provider failed.
    case failed = 69
    /// The response was interrupted or is malformed.
    case interrupted = 70
    /// Writing to standard output failed.
    case outputFailed = 74
    case rateLimited = 75
    /// The API key is missing, invalid or lacks permission.
    case unauthorized = 77
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }

  /// Maps an HTTP error. `message` comes from the response body, and `retryAfter` is in seconds.
  package init(status: Int, message: String?, retryAfter: String?) {
    let detail = message.map { ": \($0)" } ?? ""
    switch status {
    case 401: self.init(.unauthorized, "The server requires a valid API key (401)\(detail)")
    case 403: self.init(.unauthorized, "The server does not allow this (403)\(detail)")
    case 410:
      self.init(.interrupted, "The response has expired and cannot be resumed (410)\(detail)")
    case 429:
      let retryHint = retryAfter.map { " Try again in \($0) s." } ?? ""
      self.init(.rateLimited, "The rate limit is exceeded (429)\(detail)\(retryHint)")
    case 400..<500: self.init(.refused, "The server rejected the request (\(status))\(detail)")
    default: self.init(.failed, "The server failed (\(status))\(detail)")
    }
  }
}
