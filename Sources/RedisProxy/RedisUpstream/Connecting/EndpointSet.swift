package import Core
package import NIOCore
package import Redis

/// The IP addresses of a group of servers, such as the replicas, in the order in which the proxy
/// tries them: those in this Pod's zone first, recently failed ones last.
package struct EndpointSet {
  /// How long a DNS result is used.
  static let cacheLifetime = TimeAmount.seconds(5)
  /// How long a failed address is tried last.
  static let failurePenalty = TimeAmount.seconds(5)

  /// The configured host names and ports.
  package let configuredAddresses: [RedisAddress]
  /// The networks in this Pod's topology, whose addresses are tried first.
  private let near: [AddressRange]
  package private(set) var addresses: [SocketAddress] = []
  package private(set) var resolvedAt = NIODeadline.distantPast
  private var failedAt: [SocketAddress: NIODeadline] = [:]
  /// The addresses of each name, indexed like `configuredAddresses`.
  private var resolved: [[SocketAddress]]
  private var rotation = 0

  package init(_ configuredAddresses: [RedisAddress], near: [AddressRange]) {
    self.configuredAddresses = configuredAddresses
    self.near = near
    resolved = configuredAddresses.map { name in
      (try? SocketAddress(ipAddress: name.host, port: name.port)).map { [$0] } ?? []
    }
    addresses = Self.unique(resolved)
    if !resolved.contains(where: \.isEmpty) { resolvedAt = .distantFuture }
  }

  private static func unique(_ resolved: [[SocketAddress]]) -> [SocketAddress] {
    var all: [SocketAddress] = []
    for address in resolved.joined() where !all.contains(address) { all.append(address) }
    return all
  }

  /// Whether the names resolve to more than one server. One name with an IPv4 and an IPv6 address,
  /// such as `localhost`, is one server.
  package var hasSeveralServers: Bool {
    configuredAddresses.count > 1 || Set(addresses.map(\.protocol)).count < addresses.count
  }

  package func isFresh(at now: NIODeadline) -> Bool { resolvedAt + Self.cacheLifetime > now }

  /// Stores one DNS result per name. An empty result keeps that name's previous addresses.
  package mutating func update(_ results: [[SocketAddress]], at now: NIODeadline) {
    if resolvedAt != .distantFuture { resolvedAt = now }
    for (index, result) in results.enumerated() where index < resolved.count && !result.isEmpty {
      resolved[index] = result
    }
    addresses = Self.unique(resolved)
    failedAt = failedAt.filter { [addresses] in addresses.contains($0.key) }
  }

  /// Returns the configured name that resolves to `address`, or else the first name.
  package func configuredAddress(of address: SocketAddress) -> RedisAddress? {
    zip(configuredAddresses, resolved).first { $0.1.contains(address) }?.0
      ?? configuredAddresses.first
  }

  /// Invalidates the DNS results, so that the next connection attempt resolves the names again.
  package mutating func expire() { if resolvedAt != .distantFuture { resolvedAt = .distantPast } }

  package func contains(_ address: SocketAddress) -> Bool { addresses.contains(address) }

  package mutating func failed(_ address: SocketAddress, at now: NIODeadline) {
    failedAt[address] = now
  }

  mutating func succeeded(_ address: SocketAddress) { failedAt[address] = nil }

  func isPenalized(_ address: SocketAddress, at now: NIODeadline) -> Bool {
    failedAt[address].map { $0 + Self.failurePenalty > now } ?? false
  }

  /// Returns the addresses to try, round-robin, with nearby ones first and recently failed ones
  /// last.
  package mutating func candidates(at now: NIODeadline) -> [SocketAddress] {
    guard addresses.count > 1 else { return addresses }
    rotation = (rotation + 1) % addresses.count
    let rotated = Array(addresses[rotation...] + addresses[..<rotation])
    let ordered = rotated.filter(isNear) + rotated.filter { !isNear($0) }
    return ordered.filter { !isPenalized($0, at: now) }
      + ordered.filter { isPenalized($0, at: now) }
  }

  /// Returns how many shared connections reads should use: one for each healthy address, or for
  /// each healthy nearby address if there is one.
  package func readerConnectionCount(at now: NIODeadline) -> Int {
    let healthy = addresses.filter { !isPenalized($0, at: now) }
    let nearby = healthy.filter(isNear)
    return max(1, min(16, nearby.isEmpty ? healthy.count : nearby.count))
  }

  private func isNear(_ address: SocketAddress) -> Bool { near.contains { $0.contains(address) } }
}

extension AddressRange {
  package func contains(_ address: SocketAddress) -> Bool {
    address.ipAddress.flatMap { IPAddress($0) }.map { contains($0) } ?? false
  }
}
