/// A scrape target: a Prometheus exporter whose metrics exporter-merger merges with others.
package struct Source: Hashable, Sendable {
  package let address: SourceAddress
  /// Identifies the source uniquely in labels and logs.
  package let label: String
  /// The file with the bearer token for this source, which is read for each scrape.
  package internal(set) var bearerTokenFile: String?
  var tls = SourceTLS()

  /// Returns one source per address, in order.
  ///
  /// Addresses that differ only in parts that labels omit, such as `/probe?target=a` and
  /// `/probe?target=b`, are numbered: `/probe` and `/probe#2`.
  package static func all(_ addresses: [SourceAddress]) -> [Source] {
    var counts: [String: Int] = [:]
    var used: Set<String> = []
    return addresses.map { address in
      var label = address.label
      // An address may itself look like a numbered one.
      while !used.insert(label).inserted {
        counts[address.label, default: 1] += 1
        label = "\(address.label)#\(counts[address.label] ?? 2)"
      }
      return Source(address: address, label: label)
    }
  }
}
