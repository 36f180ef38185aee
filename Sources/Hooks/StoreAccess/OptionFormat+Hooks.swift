package import ServiceKit

extension OptionFormat<String> {
  /// An RFC 1123 label, as in the names of Kubernetes objects.
  package static func dnsLabel(maximumLength: Int = 63) -> Self {
    .string(allowed: "a DNS label of at most \(maximumLength) characters") {
      $0.utf8.count <= maximumLength && isDNSLabel($0[...])
    }
  }

  /// An RFC 1123 subdomain, which is the name of a Kubernetes object of `kind`.
  package static func objectName(of kind: String) -> Self {
    .string(allowed: "the name of a \(kind)") {
      $0.utf8.count <= 253
        && $0.split(separator: ".", omittingEmptySubsequences: false).allSatisfy(isDNSLabel)
    }
  }

  private static func isDNSLabel(_ text: Substring) -> Bool {
    text.wholeMatch(of: #/[a-z0-9]([-a-z0-9]*[a-z0-9])?/#) != nil
  }
}

extension OptionFormat<ListenAddress> {
  /// A TCP address to connect to.
  package static var hostAndPort: Self {
    Self(allowed: "host:port or [::1]:port") { text in
      guard case .tcp(let host, let port) = ListenAddress(text), !host.isEmpty, port > 0
      else { return nil }
      return .tcp(host: host, port: port)
    }
  }
}
