import ArgumentParser
import Logging
import NIOCore
import NIOEmbedded
import Redis
import ServiceKit

@testable import RedisCommands
@testable import RedisProxy
@testable import RedisUpstream

/// One proxy worker with in-memory clients and servers, and a manual clock.
final class InMemoryProxy {
  let loop = EmbeddedEventLoop()
  let worker: ProxyWorker
  private let network: InMemoryNetwork
  private var clients: [EmbeddedChannel] = []

  /// Port 1 is the primary, 2 to 4 are replicas.
  static let primary = 1

  init(
    splitsReads: Bool = false, configure: (inout ProxyOptions) -> Void = { _ in },
    resolver: EndpointResolver.Resolver? = nil
  ) throws {
    // Zero is the distant past.
    loop.advanceTime(by: .hours(1))
    let network = InMemoryNetwork(loop)
    self.network = network
    var options = try ProxyOptions.parse(["--remote-address", "127.0.0.1:1"], environment: [:])
    options.upstream.splitsReads = splitsReads
    options.upstream.reader = [RedisAddress(host: "127.0.0.1", port: 2)]
    configure(&options)
    worker = ProxyWorker(
      eventLoop: loop, options: options, registry: ClientRegistry(limit: 1000),
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
      dial: { _, address, _ in network.connect(to: address) })
    if let resolver { worker.manager.resolver.lookUp = resolver }
    worker.start()
    run()
  }

  /// Runs until idle. The servers reply to handshakes automatically.
  func run() {
    repeat { loop.run() } while network.handle()
  }

  /// Advances the clock in steps, so that servers can reply in between.
  func advance(by time: TimeAmount) {
    let end = loop.now + time
    while loop.now < end {
      loop.advanceTime(by: min(.milliseconds(50), end - loop.now))
      run()
    }
  }

  /// Closes a server's connections and refuses new ones.
  func stopServer(_ port: Int) {
    network.unreachable.insert(port)
    for server in network.servers where server.port == port { server.channel.close(promise: nil) }
    run()
  }

  func startServer(_ port: Int) { network.unreachable.remove(port) }

  /// Refuses new connections to a port and keeps the open ones.
  func refuse(_ port: Int) { network.unreachable.insert(port) }

  /// Sets the role that a server reports.
  func setReplica(_ port: Int, _ isReplica: Bool) {
    if isReplica { network.replicas.insert(port) } else { network.replicas.remove(port) }
  }

  /// Sets whether a replica reports its link to the primary as up.
  func setLinked(_ port: Int, _ isLinked: Bool) {
    if isLinked { network.unlinked.remove(port) } else { network.unlinked.insert(port) }
  }

  /// Sets whether a server stops reading and replying while its connections stay open.
  func setFrozen(_ port: Int, _ isFrozen: Bool) {
    if isFrozen { network.frozen.insert(port) } else { network.frozen.remove(port) }
  }

  /// Whether `ROLE` is refused.
  var refusesRoleQueries: Bool {
    get { network.refusesRoleQueries }
    set { network.refusesRoleQueries = newValue }
  }

  /// Whether servers keep new connections waiting.
  var delaysHandshakes: Bool {
    get { network.delaysHandshakes }
    set { network.delaysHandshakes = newValue }
  }

  /// Open connections to a server, except role probes, in the order in which they were made.
  func connections(to port: Int) -> [InMemoryServer] {
    network.servers.filter { $0.port == port && $0.channel.isActive && !$0.isProbe }
  }

  /// The number of connection attempts.
  var attempts: Int { network.attempts }

  /// The connection to the primary that clients share.
  var shared: InMemoryServer { get throws { try server(Self.primary) } }

  func server(_ port: Int, at index: Int = 0) throws -> InMemoryServer {
    let all = connections(to: port)
    guard all.indices.contains(index) else { throw MissingConnection(port: port, count: all.count) }
    return all[index]
  }

  func connect() throws -> InMemoryClient {
    let client = try InMemoryClient(self)
    clients.append(client.channel)
    run()
    return client
  }

  // An `EmbeddedChannel` must be closed before it is deallocated.
  deinit {
    for channel in clients + network.servers.map(\.channel) { channel.close(promise: nil) }
    loop.run()
  }
}

struct MissingConnection: Error {
  let port: Int
  let count: Int
}

/// The simulated servers.
private final class InMemoryNetwork {
  let loop: EmbeddedEventLoop
  var servers: [InMemoryServer] = []
  var unreachable: Set<Int> = []
  var replicas: Set<Int> = [2, 3, 4]
  var unlinked: Set<Int> = []
  var frozen: Set<Int> = []
  var refusesRoleQueries = false
  var delaysHandshakes = false
  var attempts = 0

  init(_ loop: EmbeddedEventLoop) { self.loop = loop }

  func connect(to address: SocketAddress) -> EventLoopFuture<any Channel> {
    attempts += 1
    let port = address.port ?? 0
    guard !unreachable.contains(port) else {
      return loop.makeFailedFuture(IOError(errnoCode: 111, reason: "connect"))
    }
    let channel = EmbeddedChannel(handlers: [], loop: loop)
    channel.connect(to: address, promise: nil)
    servers.append(InMemoryServer(channel, port))
    return loop.makeSucceededFuture(channel)
  }

  private func role(of port: Int) -> String {
    if refusesRoleQueries { return "-NOPERM no\r\n" }
    guard replicas.contains(port) else { return "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n" }
    let link = unlinked.contains(port) ? "$7\r\nconnect\r\n" : "$9\r\nconnected\r\n"
    return "*5\r\n$5\r\nslave\r\n$1\r\na\r\n:1\r\n\(link):0\r\n"
  }

  func handle() -> Bool {
    var hasWorked = false
    for server in servers where server.channel.isActive && !frozen.contains(server.port) {
      if !delaysHandshakes, server.receive(role: role(of: server.port)) { hasWorked = true }
    }
    return hasWorked
  }
}

/// The server side of one connection from the proxy.
final class InMemoryServer {
  let channel: EmbeddedChannel
  let port: Int
  /// The commands without a reply, as space-separated words truncated to 40 characters.
  private(set) var received: [String] = []
  /// Whether the connection only polls the server's role. All others begin with `HELLO`.
  private(set) var isProbe = false
  private var hasSentHello = false
  private var bytes = ByteBuffer()

  init(_ channel: EmbeddedChannel, _ port: Int) {
    self.channel = channel
    self.port = port
  }

  /// The number of bytes of an incomplete command.
  var partial: Int { bytes.readableBytes }
  var isOpen: Bool { channel.isActive }

  func reply(_ text: String) throws {
    if !received.isEmpty { received.removeFirst() }
    try send(text)
  }

  /// Sends bytes without consuming a command.
  func send(_ text: String) throws { try channel.writeInbound(ByteBuffer(string: text)) }

  fileprivate func receive(role: String) -> Bool {
    var hasRead = false
    while let chunk = (try? channel.readOutbound(as: ByteBuffer.self)) ?? nil {
      bytes.writeImmutableBuffer(chunk)
      hasRead = true
    }
    var scanner = RESPCommandScanner()
    while bytes.readableBytes > 0, (try? scanner.scan(bytes.readableBytesUInt8Span)) == .command,
      let command = bytes.readSlice(length: scanner.length)
    {
      scanner.reset()
      let words = CommandArguments(command).words.map { String(buffer: $0) }
      switch words.first?.uppercased() {
      case "INFO" where words.last == "replication":
        isProbe = !hasSentHello
        try? send("-NOPERM no\r\n")
      case "INFO" where words.last == "server": try? send("$8\r\nrun_id:1\r\n")
      case "HELLO":
        hasSentHello = true
        try? send("*4\r\n$6\r\nserver\r\n$5\r\nredis\r\n$2\r\nid\r\n:7\r\n")
      case "ROLE": try? send(role)
      case "DBSIZE": try? send(":0\r\n")
      case "AUTH": try? send("+OK\r\n")
      case "SELECT":
        let exists = words.last.flatMap { Int($0) }.map { $0 < 16 } ?? false
        try? send(exists ? "+OK\r\n" : "-ERR DB index is out of range\r\n")
      case "COMMAND": try? send("-ERR not here\r\n")
      default: received.append(String(words.joined(separator: " ").prefix(40)))
      }
    }
    return hasRead
  }
}

/// A client of the proxy.
final class InMemoryClient {
  let channel: EmbeddedChannel
  let handler: ClientHandler
  private let proxy: InMemoryProxy

  fileprivate init(_ proxy: InMemoryProxy) throws {
    self.proxy = proxy
    handler = ClientHandler(worker: proxy.worker, id: 1)
    channel = EmbeddedChannel(handlers: [], loop: proxy.loop)
    channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 9), promise: nil)
    try channel.pipeline.syncOperations.addHandler(handler)
  }

  var isOpen: Bool { channel.isActive }

  static func encode(_ words: [String]) -> String {
    "*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
  }

  /// Sends commands, given as space-separated words, in one write.
  func send(_ commands: String...) throws {
    try write(
      commands.map { Self.encode($0.split(separator: " ").map(String.init)) }.joined())
  }

  /// Sends bytes in chunks of the size of a socket read.
  func write(_ text: String) throws {
    var rest = ByteBuffer(string: text)
    while let chunk = rest.readSlice(length: min(64 << 10, rest.readableBytes)),
      chunk.readableBytes > 0
    {
      try channel.writeInbound(ByteBuffer(bytes: chunk.readableBytesView))
      channel.pipeline.fireChannelReadComplete()
      proxy.run()
    }
  }

  /// Half-closes the connection.
  func closeInput() {
    channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    proxy.run()
  }

  /// Stops or resumes reading replies.
  func setReading(_ isReading: Bool) {
    channel.isWritable = isReading
    channel.pipeline.fireChannelWritabilityChanged()
    proxy.run()
  }

  /// Returns the bytes received since the last call.
  func received() throws -> String {
    proxy.run()
    var text = ""
    while let chunk = try channel.readOutbound(as: ByteBuffer.self) {
      text += String(buffer: chunk)
    }
    return text
  }
}
