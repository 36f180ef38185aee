/// Why there is no answer, or not all of it, in words for whoever asked.
package struct ChatError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The codes of the process, from sysexits.h.
  package enum Kind: Int32, Sendable, CaseIterable {
    /// What was asked cannot be answered: no such model, a question that is too long.
    case refused = 65
    /// Nobody serves there.
    case unreachable = 68
    /// The server, or the provider behind it, cannot answer.
    case failed = 69
    /// The answer broke off, or cannot be read.
    case interrupted = 70
    /// Standard output takes no more.
    case outputFailed = 74
    /// Later it may work: too much was asked for.
    case rateLimited = 75
    /// The key is missing, unknown, or not allowed to do that.
    case unauthorized = 77
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }

  /// What a status means to whoever asked.
  ///
  /// - Parameters:
  ///   - message: the server's own words.
  ///   - retryAfter: in seconds.
  package init(status: Int, message: String?, retryAfter: String?) {
    let detail = message.map { ": \($0)" } ?? ""
    switch status {
    case 401: self.init(.unauthorized, "The server wants a key that it knows (401)\(detail)")
    case 403: self.init(.unauthorized, "The server does not allow this (403)\(detail)")
    case 410:
      self.init(.interrupted, "The rest of the answer cannot be had any more (410)\(detail)")
    case 429:
      let wait = retryAfter.map { " Try again in \($0) s." } ?? ""
      self.init(.rateLimited, "Too much was asked for (429)\(detail)\(wait)")
    case 400..<500: self.init(.refused, "The server refuses this (\(status))\(detail)")
    default: self.init(.failed, "The server cannot answer (\(status))\(detail)")
    }
  }
}
