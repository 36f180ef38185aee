import Core
import NIOCore
import Redis
import ServiceKit

/// What a proxy does, as its options say.
package struct ProxyConfiguration: Sendable {
  /// A group of networks and its name, a zone for example.
  struct Topology: Sendable, Hashable {
    var name: String
    var range: AddressRange
  }

  var localAddress = ListenAddress.tcp(host: "127.0.0.1", port: 16379)
  /// Empty only with ``sentinel``. Among several servers, the one whose role is master is used.
  var primary: [RedisAddress]
  /// Empty: the primary.
  var reader: [RedisAddress] = []
  /// Whether reads go to the reader's address.
  var splitsReads = false
  /// For a connection, name resolution, TLS and greeting included, and for clients to wait for one.
  var connectTimeout = TimeAmount.seconds(10)
  /// Clients at one time.
  var maximumConnections = 10_000
  /// Bytes of unread replies that are held for one client.
  var maximumReplyBuffer = 256 << 20
  /// Connections per kind and event loop that wait to become some client's own.
  var maximumIdleConnections = 64
  var minimumIdleConnections = 0
  var maximumIdleTime = TimeAmount.minutes(5)
  /// Nil: for ever.
  var maximumLifetime: TimeAmount?
  /// The share by which lifetimes differ, so that connections do not all end at once.
  var jitter = 0.1
  var topologies: [Topology] = []
  /// The topology of this address is near. Nil: none is.
  var ownAddress: SocketAddress?
  /// How long after a write a client's reads go to the primary.
  var readYourWrites = TimeAmount.zero
  /// Secret. For clients that do not log in themselves.
  var credentials: RedisCredentials?
  var credentialFiles = CredentialFiles()
  /// Nil: the servers are those in `primary` and `reader`.
  var sentinel: SentinelConfiguration?
  /// Nil: no TLS to the servers.
  var remoteTLS: RedisTLS?
  /// A directory with `tls.crt` and `tls.key`; nil: no TLS for clients.
  var certificateDirectory: String?
  /// Nil: clients need no certificate.
  var clientCAFile: String?
  /// How many threads.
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
