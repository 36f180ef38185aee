import ArgumentParser
package import Core
import NIOCore
import ServiceKit

/// The options that make the proxy prefer nearby replicas.
package struct TopologyOptions: ParsableArguments {
  /// A network and the name of its topology, such as a zone.
  private struct Topology {
    let name: String
    let range: AddressRange

    init?(_ text: String) {
      let parts = text.split(separator: "=", maxSplits: 1)
      guard parts.count == 2, let range = AddressRange(parts[1]) else { return nil }
      name = String(parts[0])
      self.range = range
    }
  }

  @Flag(
    "topology-aware-routing",
    help: """
      Prefer replicas in the same topology as this Pod, such as its zone. Requires --topologies \
      and --own-ip.
      """)
  private var isEnabled = false

  @Option(
    "topologies", .list(of: "name=CIDR pairs") { Topology($0) },
    help: "The networks of each topology, such as a=10.0.0.0/20,b=10.0.16.0/20.")
  private var topologies: [Topology] = []

  @Option(
    "own-ip",
    OptionFormat<SocketAddress>(allowed: "an IP address") {
      try? SocketAddress(ipAddress: $0, port: 0)
    },
    help: "This Pod's IP address, which determines its topology.")
  private var ownAddress: SocketAddress?

  /// The networks of this Pod's topology.
  package var nearRanges: [AddressRange] {
    guard isEnabled, let ownAddress,
      let name = topologies.first(where: { $0.range.contains(ownAddress) })?.name
    else { return [] }
    return topologies.filter { $0.name == name }.map(\.range)
  }

  package func validate() {
    guard isEnabled else { return }
    if topologies.isEmpty {
      OptionContext.reject(
        "topologies", value: nil, allowed: "name=CIDR pairs, for topology-aware routing")
    }
    if ownAddress == nil {
      OptionContext.reject(
        "own-ip", value: nil, allowed: "this Pod's address, for topology-aware routing")
    }
  }
}
