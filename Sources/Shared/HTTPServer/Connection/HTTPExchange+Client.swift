import NIOHTTP1

extension HTTPExchange {
  /// The client's address, as fields of an access log. A missing one is nil.
  ///
  /// `client` is the connection's IP address, which a Unix socket lacks. `forwarded_for` is the end of
  /// `X-Forwarded-For`, where proxies append addresses. A client can put anything before those.
  package var clientFields: [(key: String, text: String?)] {
    let forwarded = request.headers["x-forwarded-for"].joined(separator: ", ")
    return [
      ("client", clientAddress),
      ("forwarded_for", forwarded.isEmpty ? nil : String(forwarded.suffix(128))),
    ]
  }
}
