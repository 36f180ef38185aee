import Core
import NIOSOCKS

/// The proxy that a client requests in `Target.createBrowserContext`.
///
/// Only one plain proxy is accepted. Chromium's other forms, such as lists, rules for each scheme
/// and `direct://`, allow direct connections. An `https://` proxy could not be reached through a
/// local port, because its certificate would not match.
struct ContextProxy {
  /// The bypass list that sends everything to the proxy. By default, loopback and link-local
  /// addresses bypass it.
  static let noBypass = "<-loopback>"

  private static let defaultPorts = ["http": 80, "socks5": 1080]

  let scheme: String
  let destination: SOCKSDestination

  /// Parses `proxyServer`. Returns nil unless it is `[http://|socks5://]HOST[:PORT]`.
  init?(_ text: String) {
    guard let url = try? ServerURL(text), url.user == nil, url.target == "/" else { return nil }
    let scheme = url.scheme ?? "http"
    guard let defaultPort = Self.defaultPorts[scheme],
      let destination = SOCKSDestination(.domain(url.host, port: url.port ?? defaultPort))
    else { return nil }
    self.scheme = scheme
    self.destination = destination
  }
}
