import Core
import NIOCore
import WebSocket

/// A client's connection and the browser's connection that belongs to it.
///
/// All of it happens on one event loop.
final class Relay: WebSocketRelay {
  /// The most bytes of one message from the browser.
  private static let maximumMessageBytes = 512 << 20
  /// The most bytes of an oversized command that are discarded before the client is disconnected.
  private static let maximumDiscardedBytes = 16 << 30

  /// For a client to take what is on its way to it.
  private static let closeTimeout = TimeAmount.seconds(2)

  private let session: Session
  /// Whether it leads to the browser, or to one of its pages.
  private let isBrowserTarget: Bool
  private let eventLoop: any EventLoop
  private let onRefusal: () -> Void
  private var client: RelayChannel?
  private var browser: RelayChannel?

  private var fromClient = WebSocketFrameScanner(
    sentBy: .client, maximumMessageBytes: maximumDiscardedBytes)
  private var fromBrowser = WebSocketFrameScanner(
    sentBy: .server, maximumMessageBytes: maximumMessageBytes)
  private var commands: CommandFilter
  private var events: EventFilter
  private var unreadFromClient = ByteBuffer()
  private var unreadFromBrowser = ByteBuffer()
  /// One of the sides has said goodbye, or this one to the client.
  private var isClosing = false
  /// Answers of this server's own that wait for the end of a message of the browser's.
  private var pendingReplies: [ByteBuffer] = []
  private var detach: (() -> Void)?
  /// The client of a shared browser does not read.
  private var stallTimer = StallTimer()

  init(
    session: Session, isBrowserTarget: Bool, rules: CommandRules, eventLoop: any EventLoop,
    onRefusal: @escaping () -> Void
  ) {
    self.session = session
    self.isBrowserTarget = isBrowserTarget
    self.eventLoop = eventLoop
    self.onRefusal = onRefusal
    commands = CommandFilter(rules, budget: session.commandBudget)
    events = EventFilter(rules.filter)
  }

  /// The handlers of the two channels. Neither reads before ``start(detach:)``.
  func handlers() -> (client: RelayChannel, browser: RelayChannel) {
    let client = RelayChannel(.client, of: self)
    let browser = RelayChannel(.server, of: self)
    (self.client, self.browser) = (client, browser)
    return (client, browser)
  }

  /// Whether what is read at a side could be passed on at once.
  func mayRead(_ side: WebSocketSide) -> Bool {
    switch side {
    // Answers of this server go back to it.
    case .client: browser?.isWritable == true && client?.isWritable == true
    case .server: client?.isWritable == true
    }
  }

  /// There is room at one of the sides again, or none any more.
  func writabilityChanged() {
    if browser?.isWritable == true { commands.browserDidRead() }
    if session.lease.context != nil, client?.isWritable == false {
      stallTimer.begin(on: client) { [self] in
        close(1008, "the client reads too slowly and blocks other clients of the browser")
      }
    } else {
      stallTimer.end()
    }
    client?.readOn()
    browser?.readOn()
  }

  func read(_ bytes: ByteBuffer, at side: WebSocketSide) {
    switch side {
    case .client: readFromClient(bytes)
    case .server: readFromBrowser(bytes)
    }
  }

  func ended(_ side: WebSocketSide) {
    switch side {
    case .client: clientEnded()
    case .server: browserEnded()
    }
  }

  func flush() {
    client?.flush()
    browser?.flush()
  }

  /// It never starts.
  func abandon() { (client, browser) = (nil, nil) }

  /// - Parameter detach: called once, when the client's connection is over.
  func start(detach: @escaping () -> Void) {
    self.detach = detach
    client?.begin()
    browser?.begin()
  }

  // MARK: From the client

  private func readFromClient(_ bytes: ByteBuffer) {
    guard !isClosing else { return }
    unreadFromClient.append(bytes)
    do throws(WebSocketFault) {
      while let chunk = try fromClient.next(&unreadFromClient) {
        // A ping says that the client is there, not that it does something.
        if fromClient.opcode?.isControl == false { session.recordActivity() }
        if let step = try commands.take(chunk) { handle(step) }
      }
    } catch {
      close(error.closeCode, error.description)
    }
  }

  private func handle(_ step: CommandFilter.Step) {
    switch step {
    case .pass(let bytes): browser?.write(bytes)
    case .reply(let refusal):
      onRefusal()
      reply(refusal.reply)
    case .substitute(let bytes):
      onRefusal()
      browser?.write(bytes)
    case .createContext(let command): createContext(command)
    case .endSession(let reply):
      reply(reply)
      session.end(.left)
    }
  }

  private func createContext(_ command: Command) {
    let bound = NIOLoopBound(self, eventLoop: eventLoop)
    session.contextQueue.submit(command) { [eventLoop] reply in
      eventLoop.execute {
        bound.value.reply(reply)
        bound.value.flush()
      }
    }
  }

  /// A message of this server's own, between two of the browser's.
  private func reply(_ text: String) {
    guard !isClosing else { return }
    let frame = ByteBuffer.textFrame(Array(text.utf8), sentBy: .server)
    if fromBrowser.isBetweenMessages {
      client?.write(frame)
    } else {
      pendingReplies.append(frame)
    }
  }

  // MARK: From the browser

  private func readFromBrowser(_ bytes: ByteBuffer) {
    guard !isClosing else { return }
    unreadFromBrowser.append(bytes)
    do throws(WebSocketFault) {
      while let chunk = try fromBrowser.next(&unreadFromBrowser) { try forward(chunk) }
    } catch {
      close(1011, "the browser violated the protocol: \(error.description)")
    }
  }

  private func forward(_ chunk: WebSocketFrameScanner.Piece) throws(WebSocketFault) {
    if fromBrowser.opcode?.isControl == false { session.recordActivity() }
    for step in try events.take(chunk) { handle(step) }
    guard fromBrowser.isBetweenMessages, !pendingReplies.isEmpty else { return }
    for reply in pendingReplies { client?.write(reply) }
    pendingReplies = []
  }

  private func handle(_ step: EventFilter.Step) {
    switch step {
    case .pass(let bytes): client?.write(bytes)
    case .command(let text): browser?.write(.textFrame(Array(text.utf8), sentBy: .client))
    }
  }

  // MARK: The end

  /// Says goodbye to the client, and closes both connections.
  func close(_ code: UInt16, _ reason: String) {
    guard !isClosing else { return }
    isClosing = true
    browser?.close()
    if fromBrowser.isBetweenFrames {
      client?.write(.webSocketClose(code, reason, sentBy: .server))
    }
    client?.closeWhenSent(within: Self.closeTimeout)
  }

  private func clientEnded() {
    isClosing = true
    stallTimer.end()
    browser?.close()
    detach?()
    detach = nil
  }

  private func browserEnded() {
    guard !isClosing else { return }
    // It has said goodbye to the client itself, or to what has sent it there.
    if fromBrowser.isOver || fromClient.isOver {
      isClosing = true
      client?.closeWhenSent(within: Self.closeTimeout)
      return
    }
    if isBrowserTarget {
      // The process says more of it, if it is known by now.
      switch session.lease.browser.end {
      case .failed(let reason): session.end(.crashed(reason))
      default: session.end(.crashed("the browser ended unexpectedly"))
      }
    } else {
      pageEnded()
    }
  }

  /// Pages are closed, and browsers crash: their connections end alike, and the process a moment later.
  private func pageEnded() {
    client?.after(.milliseconds(100)) { [self] in
      if case .failed(let reason) = session.lease.browser.end {
        close(1011, reason)
      } else {
        close(1000, "the page is closed")
      }
    }
  }
}

extension ByteBuffer {
  /// Puts bytes behind those that are there, without a copy if there are none.
  fileprivate mutating func append(_ bytes: ByteBuffer) {
    if readableBytes == 0 { self = bytes } else { writeImmutableBuffer(bytes) }
  }
}
