/// An exporter whose metrics are merged.
package struct Source: Hashable, Sendable {
  package let address: SourceAddress
  /// Tells it from the other sources, in labels and logs.
  package let label: String
  /// The file with the bearer token for this source, which is read for each scrape.
  package internal(set) var bearerTokenFile: String?

  /// The sources of some addresses, in their order.
  ///
  /// Those that differ only in what a label must not show (`/probe?target=a` and `?target=b`) get a
  /// number: `/probe`, `/probe#2`.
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
