/// A TCP connection, on which the messages of each direction arrive in order or not at all.
///
/// A message is the closure that handles it at the other end. Requests that are on their way still
/// arrive after the client has closed the connection or died.
// Confined to the scheduler's thread.
final class Connection: @unchecked Sendable {
  private final class Packet {
    let kind: Network.MessageKind
    let deliver: () -> Void
    var hasArrived = false

    init(_ kind: Network.MessageKind, deliver: @escaping () -> Void) {
      self.kind = kind
      self.deliver = deliver
    }
  }

  let client: SimulatedProcess
  let host: Host
  /// The server's process when the connection was opened.
  let server: SimulatedProcess
  /// Whether the client still listens.
  private(set) var isOpen = true
  /// Whether it carries nothing more.
  private(set) var isBroken = false
  /// Tells the server that the client has gone. Like a real server, it does not always learn that.
  var onClose: (() -> Void)?
  private let network: Network
  private var onReset: (() -> Void)?
  private var requests: [Packet] = []
  private var replies: [Packet] = []
  private var exitHandler = 0

  /// - Parameter onReset: Tells the client that the connection has failed.
  init(
    from client: SimulatedProcess, to host: Host, on network: Network, onReset: @escaping () -> Void
  ) {
    self.client = client
    self.host = host
    self.network = network
    self.onReset = onReset
    server = host.process
    exitHandler = server.onExit { [self] in
      if server.machine.hasPower { reset() }
    }
  }

  /// - Parameter serve: Runs in the server, with the connection for its reply.
  func request(_ operation: String, serve: @escaping (Connection) -> Void) {
    guard client.isAlive else { return }
    let kind = Network.MessageKind(operation: operation, client: client.role)
    let fate = network.injector?.fate(of: kind, on: self) ?? .delivered
    if case .repeated(let hold) = fate {
      hold.onRelease { [self] in
        let copy = Connection(from: client, to: host, on: network) {}
        copy.send(Packet(kind) { serve(copy) }, .delivered)
        copy.close()
      }
    }
    send(Packet(kind) { serve(self) }, fate)
  }

  /// - Parameter receive: Runs in the client.
  func reply(to operation: String, outcome: String, receive: @escaping () -> Void) {
    guard isOpen, server.isAlive else { return }
    let kind = Network.MessageKind(operation: operation, client: client.role, outcome: outcome)
    send(Packet(kind, deliver: receive), network.injector?.fate(of: kind, on: self) ?? .delivered)
  }

  func close() {
    guard exchange(&isOpen, with: false) else { return }
    server.removeExitHandler(exitHandler)
    onReset = nil
    replies = []
    guard let onClose = onClose.take(), network.reportsEveryClose || .random() else { return }
    network.scheduler.after(network.latency) { [self] in
      network.scheduler.submit(to: server, onClose)
    }
  }

  private func reset() {
    isBroken = true
    let partition = network.partitionTime(from: server.machine, to: client.machine)
    network.scheduler.after(network.latency + (partition ?? .zero)) { [self] in
      network.scheduler.submit(to: client) { [self] in
        onReset?()
        close()
      }
    }
  }

  private func send(_ packet: Packet, _ fate: Network.Fate) {
    let isReply = packet.kind.isReply
    let (source, destination) = isReply ? (server, client) : (client, server)
    let partition = network.partitionTime(from: source.machine, to: destination.machine)
    // TCP retransmits after a partition, unless a firewall has forgotten the connection.
    if partition != nil, .random(probability: 0.3) { isBroken = true }
    if case .lost = fate { isBroken = true }
    if case .reset = fate { reset() }
    if isBroken { return }
    if isReply { replies.append(packet) } else { requests.append(packet) }
    let arrive = { [self] in
      packet.hasArrived = true
      destination.receive { self.deliverArrived(isReply: isReply) }
    }
    network.scheduler.after(network.latency + (partition ?? .zero)) { [self] in
      if case .late(let hold) = fate { return hold.onRelease(arrive) }
      let stall = isReply ? nil : network.injector?.stall(packet.kind, on: self)
      if let stall { stall.onRelease(arrive) } else { arrive() }
    }
  }

  private func deliverArrived(isReply: Bool) {
    while let packet = (isReply ? replies : requests).first, packet.hasArrived {
      if isReply { replies.removeFirst() } else { requests.removeFirst() }
      let (source, destination) = isReply ? (server, client) : (client, server)
      guard destination.isAlive else { continue }
      network.timeline.record(
        destination.name, "gets \(packet.kind) from \(source.name)", .messages)
      packet.deliver()
    }
  }
}
