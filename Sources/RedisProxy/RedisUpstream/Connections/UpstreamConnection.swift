import Logging
package import NIOCore
package import Redis
package import RedisCommands

/// One connection from the proxy to Redis. It pipelines commands and returns each reply to
/// its client. It is either shared by many clients, or dedicated (leased) to one, its ``owner``.
///
/// Commands are copied into one buffer that is sent once per event loop iteration. Replies are
/// framed but not parsed, and reach their clients as slices of the receive buffer. The connection
/// and all its clients belong to one event loop.
package final class UpstreamConnection: ChannelDuplexHandler {
  package typealias InboundIn = ByteBuffer
  package typealias InboundOut = Never
  package typealias OutboundIn = Never
  package typealias OutboundOut = ByteBuffer

  /// A request of the proxy itself, whose reply is parsed.
  private struct InternalRequest {
    /// Receives nil if the connection ends or the reply cannot be parsed.
    let completion: (RESPValue?) -> Void
    var parser = RESPParser()
  }

  /// Commands above this size in bytes are written directly instead of being copied.
  private static let copyLimit = 16 << 10
  private static let missedCheckLimit = 3

  package let key: UpstreamKey
  package let manager: UpstreamManager
  package let address: SocketAddress
  package let openedAt: NIODeadline
  /// When the connection reaches its maximum lifetime.
  package let retireAt: NIODeadline

  package var serverInfo: ServerInfo
  /// The client that has leased this connection as its dedicated one.
  package var owner: (any UpstreamClient)?
  /// Whether its server has been silent or demoted, so that the address may lead to another.
  package var mayBeOutdated = false
  /// Whether a client has sent a command since the pool last cleared this flag.
  var wasUsed = false
  /// When a dedicated connection was last returned to its pool.
  var idleSince = NIODeadline.distantPast
  /// Whether a script was sent since the connection last had no commands in flight.
  package var isRunningScript = false
  /// Whether clients' commands are copied, for a retry if the connection is lost.
  package var retriesReads: Bool
  /// Whether it accepts no new commands and closes after the remaining replies.
  package private(set) var isRetiring = false
  /// Whether replies are relayed to `owner` without being matched to commands, as in Pub/Sub.
  package private(set) var isTunnel = false
  /// The slow client because of which the socket is not being read.
  private(set) var pausedBy: (any UpstreamClient)?
  private(set) var pausedSince = NIODeadline.distantPast

  /// Nil once the connection has closed.
  private var context: ChannelHandlerContext?

  // These three are never accessed re-entrantly. Checks cost 8 % more instructions per command.
  @exclusivity(unchecked) private var outbound = ByteBuffer()
  private var isFlushScheduled = false
  private var waitingForWritability: [any UpstreamClient] = []

  @exclusivity(unchecked) private var expected = CircularBuffer<ExpectedReply>(initialCapacity: 16)
  private var reads = InFlightReads()
  @exclusivity(unchecked) private var framer = ReplyFramer()
  private var internalRequest: InternalRequest?
  private var missedChecks = 0
  private var hasPendingRead = false
  /// Whether `RESET` was sent through the tunnel and has no reply yet.
  private var expectsReset = false

  /// Creates the handler for a channel whose handshake has succeeded.
  init(key: UpstreamKey, manager: UpstreamManager, address: SocketAddress, info: ServerInfo) {
    self.key = key
    self.manager = manager
    self.address = address
    serverInfo = info
    retireAt = manager.connector.retirementTime()
    openedAt = manager.now
    retriesReads = key.role == .reader
  }

  package var isOpen: Bool { context != nil }
  /// Whether it accepts commands as a shared connection.
  package var isSharable: Bool { isOpen && !isRetiring && pausedBy == nil }
  /// Whether it is sharable and a new command would not queue behind a script.
  package var isAvailable: Bool { isSharable && !isRunningScript }
  package var isIdle: Bool { expected.isEmpty && !framer.isInReply }
  /// Whether the server has sent nothing for several checks in a row.
  package var isSilent: Bool { missedChecks >= Self.missedCheckLimit }
  package var hasInternalRequest: Bool { internalRequest != nil }
  package var pendingReplies: Int { expected.reduce(0) { $0 + $1.count } }
  /// When the oldest command in flight was sent; the distant future if there is none.
  var oldestCommandTime: NIODeadline { expected.first?.sentAt ?? .distantFuture }
  package var localAddress: SocketAddress? { context?.channel.localAddress }

  /// Returns whether clients other than `client` wait for replies.
  package func hasClients(besides client: (any UpstreamClient)? = nil) -> Bool {
    expected.contains { $0.client !== client && $0.client?.isClosed == false }
  }

  // MARK: Channel events

  package func handlerAdded(context: ChannelHandlerContext) { self.context = context }

  package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard isOpen else { return }
    let buffer = framer.prependPartialLine(to: unwrapInboundIn(data))
    do throws(RESPScanError) {
      if isTunnel, expected.isEmpty { try relay(buffer) } else { try dispatchReplies(buffer) }
    } catch {
      manager.logger.error(
        "A server sent an invalid reply",
        metadata: ["server": "\(address.text)", "error": "\(error.detail)"])
      fail()
    }
  }

  package func read(context: ChannelHandlerContext) {
    if pausedBy == nil { context.read() } else { hasPendingRead = true }
  }

  package func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { wakeWaitingClients() }
    context.fireChannelWritabilityChanged()
  }

  package func channelInactive(context: ChannelHandlerContext) {
    tearDown()
    context.fireChannelInactive()
  }

  package func errorCaught(context: ChannelHandlerContext, error: any Error) {
    fail()
  }

  // MARK: Sending

  /// Sends a client's command.
  ///
  /// - Parameters:
  ///   - continuesRun: Whether the client's previous command also went to this connection.
  ///   - dropsReply: Whether to withhold the reply from the client, as after `CLIENT REPLY OFF`.
  package func send(
    _ command: ByteBuffer, of client: any UpstreamClient, continuesRun: Bool,
    transaction: TransactionCommand? = nil, dropsReply: Bool = false, now: NIODeadline
  ) {
    wasUsed = true
    if retriesReads { reads.append(command) }
    expect(client, continuesRun: continuesRun, transaction, dropsReply: dropsReply, now: now)
    sendRaw(command)
  }

  /// Sends bytes without expecting a reply: tunneled data, or a further chunk of the last command.
  package func sendRaw(_ bytes: ByteBuffer) {
    if bytes.readableBytes <= Self.copyLimit {
      outbound.writeImmutableBuffer(bytes)
    } else {
      writeOutbound()
      outbound = ByteBuffer()
      context?.write(wrapOutboundOut(bytes), promise: nil)
    }
    scheduleFlush()
  }

  /// Sends a command of the proxy itself. The reply is dropped unless there is a `completion`.
  package func sendInternal(_ command: RESPCommand, completion: ((RESPValue?) -> Void)? = nil) {
    if let completion { internalRequest = InternalRequest(completion: completion) }
    expect(
      nil, continuesRun: false, nil, dropsReply: true, isParsed: completion != nil, now: manager.now
    )
    command.write(into: &outbound)
    scheduleFlush()
  }

  /// Sends a health or role check between the commands of clients.
  ///
  /// It does nothing on a leased connection or while another internal request is in flight.
  /// `completion` is not called if there is no reply.
  package func query(_ command: RESPCommand, _ completion: @escaping (RESPValue) -> Void) {
    guard internalRequest == nil, isOpen, owner == nil else { return }
    sendInternal(command) { if let reply = $0 { completion(reply) } }
  }

  /// Sends a command on a connection that is not shared, one at a time.
  ///
  /// - Parameter completion: Called once in a later event loop task, with nil if there is no reply.
  package func request(_ command: RESPCommand, _ completion: @escaping (RESPValue?) -> Void) {
    let eventLoop = manager.eventLoop
    let completeLater: (RESPValue?) -> Void = { reply in
      eventLoop.assumeIsolated().execute { completion(reply) }
    }
    guard internalRequest == nil, isOpen else { return completeLater(nil) }
    sendInternal(command, completion: completeLater)
  }

  /// Counts a health check that found a reply outstanding. Call it once a second.
  ///
  /// Checks are counted, not timed, so that a pause of the proxy does not look like a failure.
  ///
  /// - Returns: ``isSilent``.
  package func recordMissedCheck() -> Bool {
    missedChecks += 1
    return isSilent
  }

  private func expect(
    _ client: (any UpstreamClient)?, continuesRun: Bool, _ transaction: TransactionCommand?,
    dropsReply: Bool, isParsed: Bool = false, now: NIODeadline
  ) {
    guard !isTunnel else { return }
    if continuesRun, transaction == nil, !expected.isEmpty {
      let last = expected.index(before: expected.endIndex)
      let entry = expected[last]
      if entry.client === client, entry.transaction == nil, entry.dropsReply == dropsReply {
        expected[last].count += 1
        return
      }
    }
    expected.append(
      ExpectedReply(
        client: client, count: 1, transaction: transaction, dropsReply: dropsReply,
        isParsed: isParsed, sentAt: now))
  }

  private func scheduleFlush() {
    guard !isFlushScheduled else { return }
    isFlushScheduled = true
    manager.scheduleFlush(self)
  }

  private func writeOutbound() {
    guard outbound.readableBytes > 0, let context else { return }
    context.write(wrapOutboundOut(outbound), promise: nil)
  }

  /// Sends the batched commands.
  package func flush() {
    isFlushScheduled = false
    guard let context else { return }
    writeOutbound()
    context.flush()
    // The buffer's storage is reused unless the transport still holds it.
    if outbound.capacity > 1 << 20 { outbound = ByteBuffer() } else { outbound.clear() }
  }

  // MARK: Receiving

  /// Splits received bytes among the clients that expect them.
  private func dispatchReplies(_ buffer: ByteBuffer) throws(RESPScanError) {
    let bytes = buffer.readableBytesUInt8Span
    let now = manager.updateCachedNow()
    missedChecks = 0
    var position = 0
    // Consecutive replies for one client are delivered as one slice, which begins at `start`.
    var start = 0
    var replies = 0
    while position < bytes.count {
      let replyStart = position
      let (next, isComplete) = try framer.scan(bytes, from: position)
      position = next
      if framer.isPush {
        // No client of a shared connection has requested push messages, so skip it.
        deliver(buffer, start..<replyStart, replies)
        (start, replies) = (position, 0)
        if next == replyStart { break }
        continue
      }
      guard isComplete else {
        if next == replyStart { break }
        continue
      }
      guard !expected.isEmpty else { throw .replyType(bytes[replyStart]) }
      if framer.isError {
        manager.topology?.inspect(error: bytes.extracting(replyStart..<next), from: self)
      }
      if let transaction = expected[expected.startIndex].transaction,
        let client = expected[expected.startIndex].client
      {
        client.observe(
          bytes.extracting(replyStart..<next), isError: framer.isError, to: transaction)
      }
      if retriesReads, expected[expected.startIndex].client != nil { reads.removeFirst() }
      replies += 1
      expected[expected.startIndex].count -= 1
      manager.metrics.replied(key.role, after: now - expected[expected.startIndex].sentAt)
      if expected[expected.startIndex].count == 0 {
        deliver(buffer, start..<position, replies)
        expected.removeFirst()
        (start, replies) = (position, 0)
        if isTunnel, expected.isEmpty { break }
      }
    }
    deliver(buffer, start..<position, replies)
    if position < bytes.count {
      let rest = buffer.slice(offsets: position..<bytes.count)
      if isTunnel, expected.isEmpty { try relay(rest) } else { framer.keepPartialLine(rest) }
    }
    if expected.isEmpty { isRunningScript = false }
    closeIfRetired()
  }

  /// Passes `range` of `buffer` to the sender of the oldest command.
  private func deliver(_ buffer: ByteBuffer, _ range: Range<Int>, _ replies: Int) {
    guard !range.isEmpty, let entry = expected.first else { return }
    if entry.isParsed {
      internalRequest?.parser.append(buffer.slice(offsets: range))
      guard replies > 0, var request = internalRequest else { return }
      internalRequest = nil
      return request.completion(try? request.parser.next())
    }
    guard let client = entry.client else { return }
    let bytes = entry.dropsReply ? ByteBuffer() : buffer.slice(offsets: range)
    client.deliver(bytes, replies: replies, from: self)
  }

  // MARK: Tunnels

  /// From now on relays all received bytes to `client` without matching them to commands.
  package func becomeTunnel(of client: any UpstreamClient) {
    owner = client
    isTunnel = true
  }

  /// Starts to watch for the reply to `RESET`, which ends the tunnel.
  package func expectReset() { expectsReset = true }

  private func relay(_ buffer: ByteBuffer) throws(RESPScanError) {
    let bytes = buffer.readableBytesUInt8Span
    var position = 0
    var isReset = false
    var isResetRefused = false
    while position < bytes.count, !isReset {
      let start = position
      let (next, isComplete) = try framer.scan(bytes, from: position)
      position = next
      guard isComplete else { break }
      guard expectsReset else { continue }
      let reply = bytes.extracting(start..<next)
      isReset = framer.isSimpleString && reply.starts(with: "+RESET\r\n")
      // An error that does not name RESET belongs to an earlier command.
      guard framer.isError else { continue }
      let text = String(buffer: buffer.slice(offsets: start..<next))
      if text.lowercased().contains("reset") { isResetRefused = true }
    }
    guard let owner else { return }
    if position > 0 { owner.deliver(buffer.slice(offsets: 0..<position), replies: 0, from: self) }
    if isReset { return owner.resetEnded(isAccepted: true) }
    if position < bytes.count {
      framer.keepPartialLine(buffer.slice(offsets: position..<bytes.count))
    }
    if isResetRefused {
      expectsReset = false
      owner.resetEnded(isAccepted: false)
    }
  }

  // MARK: Backpressure

  /// Stops reading until ``resumeReading()``. Returns false if reading is already paused.
  package func pauseReading(for client: any UpstreamClient) -> Bool {
    guard pausedBy == nil else { return false }
    pausedBy = client
    pausedSince = manager.now
    return true
  }

  package func resumeReading() {
    pausedBy = nil
    if owner == nil, isSharable { manager.pools[key]?.shared.resumed(self) }
    guard hasPendingRead, let context else { return }
    hasPendingRead = false
    context.read()
  }

  /// Returns whether more bytes may be sent. If not, `client` is flushed when the connection becomes
  /// writable or closes.
  package func checkWritable(for client: any UpstreamClient) -> Bool {
    if context?.channel.isWritable == true { return true }
    waitingForWritability.append(client)
    return false
  }

  private func wakeWaitingClients() {
    for client in exchange(&waitingForWritability, with: []) { client.scheduleFlush() }
  }

  // MARK: Closing

  /// Stops accepting commands, and closes after the remaining replies.
  package func retire() {
    guard !isRetiring else { return }
    isRetiring = true
    closeIfRetired()
  }

  func closeIfRetired() {
    if isRetiring, isIdle, owner == nil, isOpen { close() }
  }

  package func close() {
    guard let context else { return }
    isRetiring = true
    context.close(promise: nil)
  }

  /// Closes without waiting for the server, which a TLS shutdown would do.
  package func abort() {
    isRetiring = true
    fail()
  }

  private func fail() {
    let context = self.context
    tearDown()
    context?.close(promise: nil)
  }

  private func tearDown() {
    guard context.take() != nil else { return }
    pausedBy = nil
    internalRequest.take()?.completion(nil)
    let isUnexpected = !isRetiring && key.role == .primary
    let wasLeased = owner != nil
    let lost = expected
    expected.removeAll()
    if retriesReads {
      ReadRetry(lost: self, expected: lost, reads: reads, isMidReply: framer.isInReply).start()
      reads = InFlightReads()
    } else {
      for entry in lost where entry.client?.isClosed == false { entry.fail(in: manager) }
    }
    manager.connectionClosed(self)
    if isUnexpected {
      manager.metrics.lostConnections += 1
      manager.onPrimaryLost?(self, wasLeased)
    }
    owner.take()?.closeGracefully()
    wakeWaitingClients()
  }
}

/// Consecutive replies that one sender expects on a connection.
struct ExpectedReply {
  /// Nil for a command of the proxy itself.
  let client: (any UpstreamClient)?
  var count: Int
  /// Set if the reply changes the transaction state. `count` is then 1.
  let transaction: TransactionCommand?
  /// Whether the reply is withheld from the client.
  let dropsReply: Bool
  /// Whether the proxy itself parses the reply.
  let isParsed: Bool
  let sentAt: NIODeadline

  /// Counts the replies as lost and closes the client.
  ///
  /// Client libraries reconnect after a lost connection, but treat an error reply as final.
  func fail(in manager: UpstreamManager) {
    manager.metrics.lostCommands += count
    client?.closeGracefully()
  }
}
