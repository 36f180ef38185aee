package import Accounting
package import LLMProtocols
package import NIOCore
package import WebSocket

/// Relays the WebSocket frames of OpenAI's Realtime API between a client and an LLM provider.
///
/// Frames are forwarded in the pieces in which they arrive. For backpressure, one side is not read
/// while the other is not writable. The relay is confined to one event loop.
package final class RealtimeRelay: WebSocketRelay {
  private enum Timeouts {
    /// A peer that is silent for this long gets a ping, and has the same time to respond.
    static let idle = TimeAmount.seconds(30)
    /// How long writes to a peer may stay blocked.
    static let stall = TimeAmount.seconds(60)
    /// From the first close frame until both connections are closed.
    static let closeHandshake = TimeAmount.seconds(5)
    /// For the client to read pending frames before its connection is closed.
    static let drain = TimeAmount.seconds(2)
  }

  /// Clients may send 15 MiB of audio in one message.
  static let maximumMessageBytes = 64 << 20

  private let eventLoop: any EventLoop
  private var clientPeer: RealtimePeer
  private var providerPeer: RealtimePeer
  private var client: RelayChannel?
  private var provider: RelayChannel?
  package private(set) var meter = RealtimeMeter()
  /// Why the session ended abnormally, for the access log.
  package private(set) var failure: String?
  /// Returns why a message of the client must not reach the provider. The session then ends before
  /// the message's last bytes are forwarded.
  package var refusal: (([UInt8]) -> APIError?)?
  private var clientMessages = MessageAssembler(maximumBytes: 16 << 20)
  private var isClosing = false
  /// Whether either peer has sent a close frame.
  private var isAwaitingCloseHandshake = false
  private var timer: Scheduled<Void>?
  private var done: EventLoopPromise<Void>?
  /// Yields when there are tokens to charge, and finishes when the client's connection closes.
  let usageUpdates: AsyncStream<Void>
  private let usageContinuation: AsyncStream<Void>.Continuation

  /// Creates a relay for two connections on `eventLoop`. Use it only there.
  package init(on eventLoop: any EventLoop) {
    self.eventLoop = eventLoop
    func peer(_ sender: WebSocketSide) -> RealtimePeer {
      RealtimePeer(
        scanner: WebSocketFrameScanner(
          sentBy: sender, maximumMessageBytes: Self.maximumMessageBytes),
        idleTimeout: Timeouts.idle, lastRead: eventLoop.now)
    }
    clientPeer = peer(.client)
    providerPeer = peer(.server)
    (usageUpdates, usageContinuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  /// Returns the handlers for the two channels. Neither reads before `start()`.
  package func makeHandlers() -> (client: RelayChannel, provider: RelayChannel) {
    let client = RelayChannel(.client, of: self)
    let provider = RelayChannel(.server, of: self)
    self.client = client
    self.provider = provider
    return (client, provider)
  }

  /// Breaks the reference cycle with the handlers of a relay that will not start.
  package func abandon() { (client, provider) = (nil, nil) }

  /// Begins a round after each completed response, and ends the session when a budget refuses.
  /// Returns when the client's connection has closed or the task is cancelled.
  package func beginRounds(with tracker: UsageTracker) async {
    for await _ in usageUpdates {
      do {
        try await tracker.beginRound(
          after: .init(usage: meter.usage ?? TokenUsage(), isEstimate: false),
          expecting: RequestCost(promptTokens: 1))
      } catch {
        if let error = error as? APIError, error != .budgetReserved { close(with: error.error) }
      }
    }
  }

  /// Starts relaying. The future succeeds when the client's connection has closed.
  package func start() -> EventLoopFuture<Void> {
    let done = eventLoop.makePromise(of: Void.self)
    self.done = done
    scheduleLivenessCheck()
    client?.start()
    provider?.start()
    return done.futureResult
  }

  package func canRead(from side: WebSocketSide) -> Bool {
    // Keep reading and discarding, because only a read detects the end of a connection.
    if isClosing { return true }
    return switch side {
    case .client: provider?.isWritable == true
    case .server: client?.isWritable == true
    }
  }

  package func writabilityChanged() {
    updateBlocked()
    client?.resumeReading()
    provider?.resumeReading()
  }

  package func flush() {
    client?.flush()
    provider?.flush()
  }

  // MARK: Frames

  package func read(_ bytes: ByteBuffer, at side: WebSocketSide) {
    guard !isClosing else { return }
    do throws(WebSocketProtocolError) {
      switch side {
      case .client:
        var refused: APIError?
        let frames = try clientPeer.scan(bytes, at: eventLoop.now) { piece in
          if let refusal, let message = clientMessages.add(piece) {
            refused = refused ?? refusal(message)
          }
        }
        if let refused { return close(with: refused.error) }
        provider?.write(frames)
      case .server:
        let before = meter.usage
        client?.write(try providerPeer.scan(bytes, at: eventLoop.now) { meter.observe($0) })
        if meter.usage != before { usageContinuation.yield() }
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
    let step = min(Timeouts.idle, Timeouts.stall)
    timer = client?.schedule(in: .nanoseconds(step.nanoseconds / 2)) { [self] in
      checkLiveness()
      if !isClosing, !isAwaitingCloseHandshake { scheduleLivenessCheck() }
    }
  }

  private func updateBlocked() {
    clientPeer.setBlocked(client?.isWritable == false, at: eventLoop.now)
    providerPeer.setBlocked(provider?.isWritable == false, at: eventLoop.now)
  }

  private func checkLiveness() {
    guard !isClosing else { return }
    let now = eventLoop.now
    if let since = clientPeer.blockedSince, since + Timeouts.stall <= now {
      return fail(.client, "does not read")
    }
    if let since = providerPeer.blockedSince, since + Timeouts.stall <= now {
      return fail(.server, "does not read")
    }
    if clientPeer.isDead(isReading: canRead(from: .client), at: now) {
      return fail(.client, "does not respond to pings")
    }
    if providerPeer.isDead(isReading: canRead(from: .server), at: now) {
      return fail(.server, "does not respond to pings")
    }
    // The pong is forwarded to the other peer, which ignores unsolicited pongs.
    if providerPeer.canInsertFrame, clientPeer.needsPing(at: now) {
      client?.write(.webSocketPing(sentBy: .server))
    }
    if clientPeer.canInsertFrame, providerPeer.needsPing(at: now) {
      provider?.write(.webSocketPing(sentBy: .client))
    }
    flush()
  }

  // MARK: Closing

  /// Sends the client an error event, as a provider would, and ends the session.
  package func close(with error: ErrorObject) {
    failure = failure ?? error.code
    if !isClosing, providerPeer.scanner.isBetweenMessages, !providerPeer.hasClosed {
      let event = RealtimeEvent.encodeError(error, eventID: "event_\(RandomID().text)")
      var frame = ByteBuffer()
      WebSocketFrameHeader(opcode: .text, length: event.count).write(to: &frame)
      frame.writeBytes(event)
      client?.write(frame)
    }
    // The provider may be in the middle of a refused message, which a close frame could complete.
    close(1008, error.message, notifiesProvider: refusal == nil)
  }

  /// Sends close frames to both peers and closes their connections.
  package func close(_ code: UInt16, _ reason: String, notifiesProvider: Bool = true) {
    guard !isClosing else { return }
    if providerPeer.canInsertFrame {
      client?.write(.webSocketClose(code, reason, sentBy: .server))
    }
    if notifiesProvider, clientPeer.canInsertFrame {
      provider?.write(.webSocketClose(1001, "", sentBy: .client))
      provider?.flush()
    }
    end()
  }

  private func end() {
    isClosing = true
    provider?.close()
    client?.closeWhenSent(within: Timeouts.drain)
    provider?.resumeReading()
    client?.resumeReading()
  }

  /// Gives the peers a short time to finish the close handshake themselves.
  private func awaitCloseHandshake() {
    guard !isAwaitingCloseHandshake else { return }
    isAwaitingCloseHandshake = true
    timer?.cancel()
    timer = client?.schedule(in: Timeouts.closeHandshake) { [self] in
      if !isClosing { end() }
    }
  }

  package func peerDisconnected(_ side: WebSocketSide) {
    switch side {
    case .client:
      // If the client sent no close frame, the provider gets none either.
      if !isClosing { end() }
      timer?.cancel()
      usageContinuation.finish()
      done?.succeed()
      done = nil
    case .server:
      guard !isClosing else { return }
      if providerPeer.hasClosed || clientPeer.hasClosed { return end() }
      fail(.server, "ended the connection")
    }
  }

  /// Ends the session because a peer timed out or disconnected.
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
