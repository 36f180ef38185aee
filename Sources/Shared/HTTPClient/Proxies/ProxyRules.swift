import Core

/// A proxy and the servers that bypass it.
///
/// The list uses curl's `NO_PROXY` syntax (https://curl.se/libcurl/c/CURLOPT_NOPROXY.html), with
/// entries separated by commas or whitespace:
/// - `example.com` or `.example.com`: the domain and its subdomains
/// - `192.0.2.1` or `[2001:db8::1]`: one address
/// - `192.0.2.0/24`: an address range
/// - `*`: every server
///
/// As in Go, an entry may have a port, and `*.example.com` means `.example.com`. Names are not
/// resolved, so an address entry matches only requests to that literal address.
package struct ProxyRules: Sendable {
  private struct Exception: Sendable {
    enum Hosts: Sendable {
      case all
      case domain(String)
      case range(AddressRange)
    }

    let hosts: Hosts
    var port: Int?
  }

  package let proxy: HTTPProxy
  private let exceptions: [Exception]

  /// Invalid entries in `list` are ignored.
  package init(_ proxy: HTTPProxy, except list: String = "") {
    self.proxy = proxy
    exceptions = list.split { $0 == "," || $0.isWhitespace }.compactMap(Self.exception)
  }

  /// `HTTPS_PROXY` is not a supported URL. The text is left out, because it may hold a password.
  package struct InvalidVariable: Error, CustomStringConvertible {
    package let description = "HTTPS_PROXY must be http://[user:password@]host:port"
  }

  /// Reads `HTTPS_PROXY` and `NO_PROXY`, in upper or lower case. Returns `nil` if no proxy is set.
  ///
  /// - Parameter environment: Returns the value of an environment variable.
  package init?(environment: (String) -> String?) throws(InvalidVariable) {
    func variable(_ name: String) -> String? {
      [environment(name), environment(name.lowercased())].compactMap { $0 }.first { !$0.isEmpty }
    }
    guard let text = variable("HTTPS_PROXY") else { return nil }
    guard let proxy = HTTPProxy(text) else { throw InvalidVariable() }
    self.init(proxy, except: variable("NO_PROXY") ?? "")
  }

  /// Returns the proxy for a server, or `nil` to connect directly. IPv6 hosts have no brackets.
  package func proxy(forHost host: String, port: Int) -> HTTPProxy? {
    let address = IPAddress(host)
    let name = Self.name(host[...])
    let isException = exceptions.contains { exception in
      if let exceptedPort = exception.port, exceptedPort != port { return false }
      return switch exception.hosts {
      case .all: true
      case .domain(let domain):
        address == nil && (name == domain || name.hasSuffix(".\(domain)"))
      case .range(let range): address.map { range.contains($0) } ?? false
      }
    }
    return isException ? nil : proxy
  }

  private static func exception(_ entry: Substring) -> Exception? {
    if entry == "*" { return Exception(hosts: .all) }
    if let range = range(entry) { return Exception(hosts: .range(range)) }
    let hostAndPort = entry.hasPrefix("*.") ? entry.dropFirst() : entry
    guard !entry.contains(where: { "/?#@".contains($0) }), let url = try? ServerURL(hostAndPort)
    else { return nil }
    if let range = range(url.host[...]) { return Exception(hosts: .range(range), port: url.port) }
    let domain = name(url.host.trimmingPrefix("."))
    return domain.isEmpty ? nil : Exception(hosts: .domain(domain), port: url.port)
  }

  private static func range(_ text: Substring) -> AddressRange? {
    guard text.first == "[", text.last == "]" else { return AddressRange(text) }
    return AddressRange(text.dropFirst().dropLast())
  }

  /// Normalizes case and removes a trailing dot.
  private static func name(_ host: Substring) -> String {
    (host.last == "." ? host.dropLast() : host).lowercased()
  }
}
