import LLMProtocols
import NIOCore
import WebSocket

/// A realtime session: a client's connection and the provider's that belongs to it.
///
/// Frames go on as they come, in the pieces in which they arrive; nothing is read at a side while the
/// other takes no more. All of it happens on one event loop.
final class RealtimeRelay: WebSocketRelay {
  struct Timeouts {
    /// Who is silent for so long is asked for a sign of life, and has as long to give it.
    var idle = TimeAmount.seconds(30)
    /// How long a side may take nothing of what there is for it.
    var stall = TimeAmount.seconds(60)
    /// From a side's goodbye to the end of both connections.
    var closeHandshake = TimeAmount.seconds(5)
    /// For a client to take what is on its way to it.
    var drain = TimeAmount.seconds(2)
  }

  /// The most bytes of one message: clients may send 15 MiB of audio at once.
  static let maximumMessageBytes = 64 << 20

  private let eventLoop: any EventLoop
  private let timeouts: Timeouts
  private var clientPeer: RealtimePeer
  private var providerPeer: RealtimePeer
  private var client: RelayChannel?
  private var provider: RelayChannel?
  private(set) var meter = RealtimeMeter()
  /// Why it ended, if not because the sides have said so.
  private(set) var failure: String?
  private var isClosing = false
  /// One of the sides has said goodbye.
  private var isHandshakingClose = false
  private var timer: Scheduled<Void>?
  private var done: EventLoopPromise<Void>?
  /// Something was spent; ends with the client's connection.
  let usageUpdates: AsyncStream<Void>
  private let usageContinuation: AsyncStream<Void>.Continuation

  init(on eventLoop: any EventLoop, timeouts: Timeouts = Timeouts()) {
    self.eventLoop = eventLoop
    self.timeouts = timeouts
    func peer(_ sender: WebSocketSide) -> RealtimePeer {
      RealtimePeer(
        scanner: WebSocketFrameScanner(
          sentBy: sender, maximumMessageBytes: Self.maximumMessageBytes),
        idleTimeout: timeouts.idle, lastRead: eventLoop.now)
    }
    (clientPeer, providerPeer) = (peer(.client), peer(.server))
    (usageUpdates, usageContinuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  /// The handlers of the two channels. Neither reads before `start()`.
  func makeHandlers() -> (client: RelayChannel, provider: RelayChannel) {
    let client = RelayChannel(.client, of: self)
    let provider = RelayChannel(.server, of: self)
    (self.client, self.provider) = (client, provider)
    return (client, provider)
  }

  /// It never starts.
  func abandon() { (client, provider) = (nil, nil) }

  /// What was spent since the last call.
  func takeUnsettledUsage() -> TokenUsage? { meter.takeUnsettledUsage() }

  /// Returns the usage of the whole session, including an estimate for an unfinished response.
  func finishMetering() -> UsageMeter.Reading? {
    let isEstimate = meter.finish()
    return meter.usage.map { UsageMeter.Reading(usage: $0, isEstimate: isEstimate) }
  }

  /// - Returns: what is fulfilled when the client's connection is over, and the provider's ends.
  func start() -> EventLoopFuture<Void> {
    let done = eventLoop.makePromise(of: Void.self)
    self.done = done
    scheduleLivenessCheck()
    client?.begin()
    provider?.begin()
    return done.futureResult
  }

  func mayRead(_ side: WebSocketSide) -> Bool {
    // What comes then is dropped; the end of a connection shows only to who reads.
    if isClosing { return true }
    return switch side {
    case .client: provider?.isWritable == true
    case .server: client?.isWritable == true
    }
  }

  func writabilityChanged() {
    updateBlocked()
    client?.readOn()
    provider?.readOn()
  }

  func flush() {
    client?.flush()
    provider?.flush()
  }

  // MARK: Frames

  func read(_ bytes: ByteBuffer, at side: WebSocketSide) {
    guard !isClosing else { return }
    do throws(WebSocketFault) {
      switch side {
      case .client: provider?.write(try clientPeer.scan(bytes, at: eventLoop.now) { _ in })
      case .server:
        client?.write(try providerPeer.scan(bytes, at: eventLoop.now) { meter.observe($0) })
        if meter.hasUnsettledUsage { usageContinuation.yield() }
      }
    } catch {
      switch side {
      case .client: close(error.closeCode, error.description)
      case .server:
        failure = "the provider violated the protocol"
        close(1011, "The provider violated the protocol: \(error.description).")
      }
      return
    }
    if clientPeer.hasClosed || providerPeer.hasClosed { awaitCloseHandshake() }
  }

  private func scheduleLivenessCheck() {
    let step = min(timeouts.idle, timeouts.stall)
    timer = client?.after(.nanoseconds(step.nanoseconds / 2)) { [self] in
      checkLiveness()
      if !isClosing, !isHandshakingClose { scheduleLivenessCheck() }
    }
  }

  private func updateBlocked() {
    clientPeer.setBlocked(client?.isWritable == false, at: eventLoop.now)
    providerPeer.setBlocked(provider?.isWritable == false, at: eventLoop.now)
  }

  private func checkLiveness() {
    guard !isClosing else { return }
    let now = eventLoop.now
    if let since = clientPeer.blockedSince, since + timeouts.stall <= now {
      return fail(.client, "does not read")
    }
    if let since = providerPeer.blockedSince, since + timeouts.stall <= now {
      return fail(.server, "does not read")
    }
    if clientPeer.isDead(isReading: mayRead(.client), at: now) {
      return fail(.client, "does not respond to pings")
    }
    if providerPeer.isDead(isReading: mayRead(.server), at: now) {
      return fail(.server, "does not respond to pings")
    }
    // Both answer to whoever sent the frame before: an answer too many means nothing.
    if providerPeer.canInsertFrame, clientPeer.needsPing(at: now) {
      client?.write(.webSocketPing(sentBy: .server))
    }
    if clientPeer.canInsertFrame, providerPeer.needsPing(at: now) {
      provider?.write(.webSocketPing(sentBy: .client))
    }
    flush()
  }

  // MARK: The end

  /// Tells the client why it may not go on, as providers do, and ends the session.
  func close(with error: ErrorObject, eventID: String) {
    if !isClosing, providerPeer.scanner.isBetweenMessages, !providerPeer.hasClosed {
      let event = RealtimeEvent.encodeError(error, eventID: eventID)
      var frame = ByteBuffer()
      WebSocketFrameHead(opcode: .text, length: event.count).write(to: &frame)
      frame.writeBytes(event)
      client?.write(frame)
    }
    close(1008, error.message)
  }

  /// Says goodbye to both sides, and closes their connections.
  func close(_ code: UInt16, _ reason: String) {
    guard !isClosing else { return }
    if providerPeer.canInsertFrame {
      client?.write(.webSocketClose(code, reason, sentBy: .server))
    }
    if clientPeer.canInsertFrame {
      provider?.write(.webSocketClose(1001, "", sentBy: .client))
      provider?.flush()
    }
    end()
  }

  private func end() {
    isClosing = true
    provider?.close()
    client?.closeWhenSent(within: timeouts.drain)
    provider?.readOn()
    client?.readOn()
  }

  /// Who ends a session closes its connection, too; this does not wait for long.
  private func awaitCloseHandshake() {
    guard !isHandshakingClose else { return }
    isHandshakingClose = true
    timer?.cancel()
    timer = client?.after(timeouts.closeHandshake) { [self] in
      if !isClosing { end() }
    }
  }

  func ended(_ side: WebSocketSide) {
    switch side {
    case .client:
      // Who left without a word does so at the provider.
      if !isClosing { end() }
      timer?.cancel()
      usageContinuation.finish()
      done?.succeed()
      done = nil
    case .server:
      guard !isClosing else { return }
      if providerPeer.hasClosed || clientPeer.hasClosed { return end() }
      failure = "the provider ended the connection"
      close(1011, "The provider ended the connection.")
    }
  }

  /// A side does not do what it has to.
  private func fail(_ side: WebSocketSide, _ reason: String) {
    switch side {
    case .client:
      failure = "the client \(reason)"
      close(1008, "The client \(reason).")
    case .server:
      failure = "the provider \(reason)"
      close(1011, "The provider \(reason).")
    }
  }
}
