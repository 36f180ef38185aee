import Core
import NIOCore
import Redis
import ServiceKit

/// The validated options of the proxy.
package struct ProxyConfiguration: Sendable {
  /// A network and the name of its topology, such as a zone.
  struct Topology: Sendable, Hashable {
    var name: String
    var range: AddressRange
  }

  var localAddress = ListenAddress.tcp(host: "127.0.0.1", port: 16379)
  /// Empty only with ``sentinel``. Among several servers, the one whose role is master is used.
  var primary: [RedisAddress]
  /// The servers for reads. If it is empty, reads go to the primary.
  var reader: [RedisAddress] = []
  /// Whether reads go to ``reader``.
  var splitsReads = false
  /// Covers DNS, TCP, TLS and the handshake. It also limits a client's wait for a connection.
  var connectTimeout = TimeAmount.seconds(10)
  /// The limit on concurrent clients.
  var maximumConnections = 10_000
  /// The limit in bytes on unread replies buffered for all clients together.
  var maximumReplyBuffer = 256 << 20
  /// The limit on idle connections kept for transactions and blocking commands, per pool and
  /// thread.
  var maximumIdleConnections = 64
  var minimumIdleConnections = 0
  var maximumIdleTime = TimeAmount.minutes(5)
  /// The age at which a server connection is replaced; nil for no limit.
  var maximumLifetime: TimeAmount?
  /// The random variation of lifetimes, from 0 to 1, so that connections do not all expire at once.
  var jitter = 0.1
  var topologies: [Topology] = []
  /// This Pod's address, whose topology is preferred. Nil disables topology-aware routing.
  var ownAddress: SocketAddress?
  /// How long after a write a client's reads go to the primary.
  var readYourWrites = TimeAmount.zero
  /// The credentials for clients that do not log in.
  var credentials: RedisCredentials?
  var credentialFiles = CredentialFiles()
  /// Nil if the servers are listed in ``primary`` and ``reader``.
  var sentinel: SentinelConfiguration?
  /// Nil unless `--remote-tls` is set.
  var remoteTLS: RedisTLS?
  /// The directory with `tls.crt` and `tls.key`; nil to serve clients without TLS.
  var certificateDirectory: String?
  /// Nil if clients need no certificate.
  var clientCAFile: String?
  /// The number of worker threads.
  var eventLoops = 1

  func addresses(_ role: UpstreamRole) -> [RedisAddress] {
    role == .reader && splitsReads && !reader.isEmpty ? reader : primary
  }

  /// The networks of this Pod's topology.
  var nearRanges: [AddressRange] {
    guard let ownAddress,
      let name = topologies.first(where: { $0.range.contains(ownAddress) })?.name
    else { return [] }
    return topologies.filter { $0.name == name }.map(\.range)
  }
}

/// How to reach the sentinels that know the primary and its replicas.
struct SentinelConfiguration: Sendable {
  var addresses: [RedisAddress]
  /// The name under which the sentinels monitor the primary.
  var masterName: String
  var credentials: RedisCredentials?
  var credentialFiles = CredentialFiles()
  /// Applies to the addresses that use TLS.
  var tls = RedisTLS()
}
