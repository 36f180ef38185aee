/// Where a browser of this machine speaks the DevTools Protocol.
struct DevToolsAddress: Hashable, Sendable {
  /// Of 127.0.0.1.
  let port: Int
  /// Of the browser itself: `/devtools/browser/…`.
  let path: String

  init(port: Int, path: String) {
    self.port = port
    self.path = path
  }

  /// - Parameter url: as Chromium writes it: `ws://127.0.0.1:9222/devtools/browser/…`.
  init?(url: some StringProtocol) {
    let scheme = "ws://127.0.0.1:"
    guard url.hasPrefix(scheme) else { return nil }
    let rest = url.dropFirst(scheme.count)
    guard let slash = rest.firstIndex(of: "/"), let port = Int(rest[..<slash]),
      (1...65535).contains(port)
    else { return nil }
    self.port = port
    path = String(rest[slash...]).filter { !$0.isWhitespace }
  }

  /// Of a page, by its target's id.
  static func path(ofPage id: String) -> String { "/devtools/page/\(id)" }
}
