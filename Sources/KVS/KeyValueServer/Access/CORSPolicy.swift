import HTTPServer
import NIOHTTP1

/// Decides which origins may call the server from a browser.
///
/// See https://fetch.spec.whatwg.org/#http-cors-protocol.
struct CORSPolicy: Sendable, Hashable {
  /// The allowed origins, such as `https://example.com`.
  var origins: Set<String> = []
  var allowsAll = false

  private static let methods = "GET, HEAD, POST, PUT, DELETE"
  private static let requestHeaders =
    "authorization, content-digest, content-md5, content-type, if-match, if-none-match, "
    + "if-modified-since, if-unmodified-since, if-range, range, x-artifact-tag, x-kvs-ttl"
  private static let responseHeaders =
    "accept-ranges, content-length, content-range, etag, last-modified, retry-after, "
    + "x-artifact-tag, x-kvs-ttl"

  private var isEnabled: Bool { allowsAll || !origins.isEmpty }

  /// Adds the headers that let a page from `origin` read the response.
  func add(to head: inout HTTPServerResponseHead, origin: String?) {
    guard isEnabled else { return }
    if !allowsAll { head.add("vary", "origin") }
    guard let allowed = allowed(origin) else { return }
    head.add("access-control-allow-origin", allowed)
    head.add("access-control-expose-headers", Self.responseHeaders)
  }

  /// Adds the headers of a preflight response.
  func addPreflight(to head: inout HTTPServerResponseHead, origin: String?) {
    guard isEnabled, allowed(origin) != nil else { return }
    head.add("access-control-allow-methods", Self.methods)
    head.add("access-control-allow-headers", Self.requestHeaders)
    head.add("access-control-max-age", 600)
  }

  private func allowed(_ origin: String?) -> String? {
    guard let origin else { return nil }
    return allowsAll ? "*" : origins.contains(origin) ? origin : nil
  }
}
