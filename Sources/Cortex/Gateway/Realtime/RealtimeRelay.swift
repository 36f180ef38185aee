import LLMProtocols
import NIOCore
import WebSocket

/// A realtime session: a client's connection and the provider's that belongs to it.
///
/// Frames go on as they come, in the pieces in which they arrive; nothing is read at a side while the
/// other takes no more. All of it happens on one event loop.
final class RealtimeRelay: WebSocketRelay {
  struct Times {
    /// Who is silent for so long is asked for a sign of life, and has as long to give it.
    var silence = TimeAmount.seconds(30)
    /// How long a side may take nothing of what there is for it.
    var stall = TimeAmount.seconds(60)
    /// From a side's goodbye to the end of both connections.
    var goodbye = TimeAmount.seconds(5)
    /// For a client to take what is on its way to it.
    var lastWords = TimeAmount.seconds(2)
  }

  /// The most bytes of one message: clients may send 15 MiB of audio at once.
  static let maximumMessageBytes = 64 << 20

  let eventLoop: any EventLoop
  let times: Times
  var fromClient: RealtimeInbound
  var fromProvider: RealtimeInbound
  private(set) var client: RelayChannel?
  private(set) var provider: RelayChannel?
  private(set) var meter = RealtimeMeter()
  /// Why it ended, if not because the sides have said so.
  private(set) var failure: String?
  private(set) var isClosing = false
  /// One of the sides has said goodbye.
  private(set) var isEnding = false
  var timer: Scheduled<Void>?
  private var done: EventLoopPromise<Void>?
  /// Something was spent; ends with the client's connection.
  let spending: AsyncStream<Void>
  private let spent: AsyncStream<Void>.Continuation

  init(on eventLoop: any EventLoop, times: Times = Times()) {
    self.eventLoop = eventLoop
    self.times = times
    func inbound(_ sender: WebSocketSide) -> RealtimeInbound {
      RealtimeInbound(
        scanner: WebSocketFrameScanner(
          sentBy: sender, maximumMessageBytes: Self.maximumMessageBytes),
        lastRead: eventLoop.now)
    }
    (fromClient, fromProvider) = (inbound(.client), inbound(.server))
    (spending, spent) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  /// The handlers of the two channels. Neither reads before ``start()``.
  func handlers() -> (client: RelayChannel, provider: RelayChannel) {
    let client = RelayChannel(.client, of: self)
    let provider = RelayChannel(.server, of: self)
    (self.client, self.provider) = (client, provider)
    return (client, provider)
  }

  /// It never starts.
  func abandon() { (client, provider) = (nil, nil) }

  /// What was spent since the last call.
  func takeUnsettled() -> TokenUsage? { meter.takeUnsettled() }

  /// Both sides are gone: what a response has generated that was not finished is counted, too.
  ///
  /// - Returns: whether there was anything.
  func endMeter() -> Bool { meter.end() }

  /// - Returns: what is fulfilled when the client's connection is over, and the provider's ends.
  func start() -> EventLoopFuture<Void> {
    let done = eventLoop.makePromise(of: Void.self)
    self.done = done
    watch()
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
    noteBlocked()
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
      case .client: provider?.write(try fromClient.take(bytes, at: eventLoop.now) { _ in })
      case .server:
        client?.write(try fromProvider.take(bytes, at: eventLoop.now) { meter.take($0) })
        if meter.hasUnsettled { spent.yield() }
      }
    } catch {
      switch side {
      case .client: close(error.closeCode, error.description)
      case .server:
        failure = "the provider broke the protocol"
        close(1011, "The provider broke the protocol: \(error.description).")
      }
      return
    }
    if fromClient.isOver || fromProvider.isOver { expectEnd() }
  }

  // MARK: The end

  /// Tells the client why it may not go on, as providers do, and ends the session.
  func refuse(_ error: ErrorObject, eventID: String) {
    if !isClosing, fromProvider.scanner.isBetweenMessages, !fromProvider.isOver {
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
    if fromProvider.isOpenForMore {
      client?.write(.webSocketClose(code, reason, sentBy: .server))
    }
    if fromClient.isOpenForMore {
      provider?.write(.webSocketClose(1001, "", sentBy: .client))
      provider?.flush()
    }
    end()
  }

  private func end() {
    isClosing = true
    provider?.close()
    client?.closeWhenSent(within: times.lastWords)
    provider?.readOn()
    client?.readOn()
  }

  /// Who ends a session closes its connection, too; this does not wait for long.
  private func expectEnd() {
    guard !isEnding else { return }
    isEnding = true
    timer?.cancel()
    timer = client?.after(times.goodbye) { [self] in
      if !isClosing { end() }
    }
  }

  func ended(_ side: WebSocketSide) {
    switch side {
    case .client:
      // Who left without a word does so at the provider.
      if !isClosing { end() }
      timer?.cancel()
      spent.finish()
      done?.succeed()
      done = nil
    case .server:
      guard !isClosing else { return }
      if fromProvider.isOver || fromClient.isOver { return end() }
      failure = "the provider ended the connection"
      close(1011, "The provider ended the connection.")
    }
  }

  /// A side does not do what it has to.
  func giveUp(_ side: WebSocketSide, _ reason: String) {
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
