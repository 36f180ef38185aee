import Glibc

/// Listens on the application's probe ports while the supervisor waits. It never blocks.
///
/// A connection is closed only by the client or with a reset. Otherwise it would stay in
/// `TIME_WAIT`, and an application without `SO_REUSEADDR` could not bind the port.
struct ProbeResponder {
  private struct Connection {
    let socket: Int32
    let deadline: Duration
    var exchange: ProbeExchange
  }

  /// Beyond this, the oldest connection is closed, so idle clients cannot lock out the kubelet.
  private static let connectionLimit = 32
  private static let connectionTimeout = Duration.seconds(5)
  private static let bindInterval = Duration.seconds(1)

  private let userAgents: [String]
  private var unboundPorts: [UInt16]
  private var nextBind: Duration?
  private var listeners: [Int32] = []
  private var connections: [Connection] = []

  init(ports: [UInt16], userAgents: [String]) {
    unboundPorts = ports
    self.userAgents = userAgents
  }

  /// ``serve(now:)`` has work to do when one of these is readable.
  var descriptors: [Int32] { listeners + connections.map(\.socket) }

  /// ``serve(now:)`` also has work to do at these instants.
  var deadlines: [Duration] {
    connections.map(\.deadline) + [unboundPorts.isEmpty ? nil : nextBind].compactMap(\.self)
  }

  /// Does a bounded amount of the work that is ready.
  mutating func serve(now: Duration) {
    if now >= nextBind ?? now { bindPorts(now: now) }
    for listener in listeners {
      let socket = accept(listener, nil, nil)
      guard socket >= 0 else { continue }
      if connections.count == Self.connectionLimit { Glibc.close(connections.removeFirst().socket) }
      connections.append(
        Connection(
          socket: socket, deadline: now + Self.connectionTimeout,
          exchange: ProbeExchange(userAgents: userAgents)))
    }
    for index in connections.indices.reversed() {
      if now < connections[index].deadline, Self.advance(&connections[index]) { continue }
      Glibc.close(connections.remove(at: index).socket)
    }
  }

  /// Frees the ports for the application.
  func close() {
    for descriptor in descriptors { Glibc.close(descriptor) }
  }

  /// Returns whether the connection stays open.
  private static func advance(_ connection: inout Connection) -> Bool {
    var input = [UInt8](repeating: 0, count: 1024)
    let count = recv(connection.socket, &input, input.count, Int32(MSG_DONTWAIT))
    guard count > 0 else { return count < 0 && errno == EAGAIN }
    guard let output = connection.exchange.receive(input[..<count]) else { return false }
    let flags = Int32(MSG_DONTWAIT | MSG_NOSIGNAL)
    return send(connection.socket, output, output.count, flags) == output.count
  }

  /// A port can be in use for a while, for example by the connections of the previous application.
  private mutating func bindPorts(now: Duration) {
    for port in unboundPorts {
      if let listener = Self.listen(on: port) {
        listeners.append(listener)
        unboundPorts.removeAll { $0 == port }
      } else if nextBind == nil {
        Log.write(Failure.cannot("respond to probes on port \(port)").message)
      }
    }
    nextBind = now + Self.bindInterval
  }

  /// Listens on all IPv4 and IPv6 addresses, or only on IPv4 if the kernel has no IPv6.
  private static func listen(on port: UInt16) -> Int32? {
    let type = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue)
    var family = AF_INET6
    var listener = socket(family, type, 0)
    if listener < 0 {
      family = AF_INET
      listener = socket(family, type, 0)
    }
    guard listener >= 0 else { return nil }
    setOption(listener, Int32(IPPROTO_IPV6), IPV6_V6ONLY, to: 0 as Int32)
    setOption(listener, SOL_SOCKET, SO_REUSEADDR, to: 1 as Int32)
    // Accepted sockets inherit this. It makes `close` send a reset.
    setOption(listener, SOL_SOCKET, SO_LINGER, to: linger(l_onoff: 1, l_linger: 0))

    // Both families start with the family and the port, followed by zeros for the wildcard address.
    var address = sockaddr_in6()
    address.sin6_family = sa_family_t(family)
    address.sin6_port = port.bigEndian
    let result = withUnsafeBytes(of: address) {
      bind(listener, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, socklen_t($0.count))
    }
    if result == 0, Glibc.listen(listener, 128) == 0 { return listener }
    Glibc.close(listener)
    return nil
  }

  private static func setOption(_ socket: Int32, _ level: Int32, _ name: Int32, to value: some Any)
  {
    _ = withUnsafeBytes(of: value) {
      setsockopt(socket, level, name, $0.baseAddress, socklen_t($0.count))
    }
  }
}
