import Core

/// Which servers are reached through a proxy: all but those of a list.
///
/// The list is written as curl and most others take it from `NO_PROXY`
/// (https://curl.se/libcurl/c/CURLOPT_NOPROXY.html), its entries separated by commas or blanks:
/// - `example.com` or `.example.com`: the name and all that end in `.example.com`;
/// - `192.0.2.1` or `[2001:db8::1]`: the address;
/// - `192.0.2.0/24`: all addresses of the range;
/// - `*`: everything.
///
/// As in Go, an entry may have a port, which has to be the server's, and `*.example.com` is
/// `.example.com`. Names are not looked up: addresses are exceptions for who asks for an address.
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

  /// - Parameter list: entries that are none of these are no exceptions.
  package init(_ proxy: HTTPProxy, except list: String = "") {
    self.proxy = proxy
    exceptions = list.split { $0 == "," || $0.isWhitespace }.compactMap(Self.exception)
  }

  /// The proxy for a server; nil: there is none on the way.
  ///
  /// - Parameter host: a DNS name or an IP address, IPv6 without brackets.
  package func proxy(forHost host: String, port: Int) -> HTTPProxy? {
    let address = IPAddress(host)
    let name = Self.name(host[...])
    let isException = exceptions.contains { exception in
      if let wanted = exception.port, wanted != port { return false }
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

  /// Case and the dot of the root make no difference.
  private static func name(_ host: Substring) -> String {
    (host.last == "." ? host.dropLast() : host).lowercased()
  }
}
