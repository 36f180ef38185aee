import Core
import NIOCore
import WebSocket

/// Relays WebSocket frames between a DevTools client and its browser, and filters them in both
/// directions.
///
/// Both channels and the relay run on one event loop.
final class Relay: WebSocketRelay {
  /// The most bytes of one message from the browser.
  private static let maximumMessageBytes = 512 << 20
  /// The most bytes of an oversized command that are discarded before the client is disconnected.
  private static let maximumDiscardedBytes = 16 << 30

  /// How long a client has to read the remaining data after a close.
  private static let closeTimeout = TimeAmount.seconds(2)

  private let session: Session
  /// Whether the connection is to the browser target rather than to a page.
  private let isBrowserTarget: Bool
  private let onRejectedCommand: () -> Void
  private var client: RelayChannel?
  private var browser: RelayChannel?

  private var fromClient = WebSocketFrameScanner(
    sentBy: .client, maximumMessageBytes: maximumDiscardedBytes)
  private var fromBrowser = WebSocketFrameScanner(
    sentBy: .server, maximumMessageBytes: maximumMessageBytes)
  private var commands: CommandFilter
  private var replies: ReplyFilter
  private var unreadFromClient = ByteBuffer()
  private var unreadFromBrowser = ByteBuffer()
  /// Whether a peer has disconnected or the relay has started to close.
  private var isClosing = false
  /// The server's own replies, held until the browser's current message is complete.
  private var pendingReplies: [ByteBuffer] = []
  private var detach: (() -> Void)?

  init(
    session: Session, isBrowserTarget: Bool, rules: CommandRules,
    onRejectedCommand: @escaping () -> Void
  ) {
    self.session = session
    self.isBrowserTarget = isBrowserTarget
    self.onRejectedCommand = onRejectedCommand
    commands = CommandFilter(rules, budget: session.commandBudget)
    replies = ReplyFilter(rules.refusals)
  }

  /// Creates the handlers of the two channels. Neither reads before ``start(detach:)``.
  func handlers() -> (client: RelayChannel, browser: RelayChannel) {
    let client = RelayChannel(.client, of: self)
    let browser = RelayChannel(.server, of: self)
    (self.client, self.browser) = (client, browser)
    return (client, browser)
  }

  func canRead(from side: WebSocketSide) -> Bool {
    switch side {
    // A command may also produce a reply from the server itself.
    case .client: browser?.isWritable == true && client?.isWritable == true
    case .server: client?.isWritable == true
    }
  }

  func writabilityChanged() {
    if browser?.isWritable == true { commands.browserDidRead() }
    client?.resumeReading()
    browser?.resumeReading()
  }

  func read(_ bytes: ByteBuffer, at side: WebSocketSide) {
    switch side {
    case .client: readFromClient(bytes)
    case .server: readFromBrowser(bytes)
    }
  }

  func peerDisconnected(_ side: WebSocketSide) {
    switch side {
    case .client: clientEnded()
    case .server: browserEnded()
    }
  }

  func flush() {
    client?.flush()
    browser?.flush()
  }

  /// Releases the handlers of a relay that will not be started.
  func abandon() { (client, browser) = (nil, nil) }

  /// - Parameter detach: Called once, when the client's connection has ended.
  func start(detach: @escaping () -> Void) {
    self.detach = detach
    client?.start()
    browser?.start()
  }

  // MARK: From the client

  private func readFromClient(_ bytes: ByteBuffer) {
    guard !isClosing else { return }
    unreadFromClient.append(bytes)
    do throws(WebSocketProtocolError) {
      while let chunk = try fromClient.next(&unreadFromClient) {
        // Pings do not reset the idle timeout.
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
    case .reply(let rejection):
      onRejectedCommand()
      sendReply(rejection.reply)
    case .substitute(let bytes):
      onRejectedCommand()
      browser?.write(bytes)
    case .endSession(let reply):
      sendReply(reply)
      session.end(.left)
    }
  }

  /// Sends the client a message of the server's own, between two of the browser's messages.
  private func sendReply(_ text: String) {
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
    do throws(WebSocketProtocolError) {
      while let chunk = try fromBrowser.next(&unreadFromBrowser) { forward(chunk) }
    } catch {
      close(1011, "the browser violated the protocol: \(error.description)")
    }
  }

  private func forward(_ chunk: WebSocketFrameScanner.Chunk) {
    if fromBrowser.opcode?.isControl == false { session.recordActivity() }
    if let bytes = replies.take(chunk) { client?.write(bytes) }
    guard fromBrowser.isBetweenMessages, !pendingReplies.isEmpty else { return }
    for reply in pendingReplies { client?.write(reply) }
    pendingReplies = []
  }

  // MARK: Closing

  /// Sends the client a close frame, and closes both connections.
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
    browser?.close()
    detach?()
    detach = nil
  }

  private func browserEnded() {
    guard !isClosing else { return }
    // A close frame has already been relayed in one direction.
    if fromBrowser.hasSeenClose || fromClient.hasSeenClose {
      isClosing = true
      client?.closeWhenSent(within: Self.closeTimeout)
      return
    }
    if isBrowserTarget {
      // Prefer the exit reason of the process, if it is known by now.
      switch session.allocation.browser.end {
      case .failed(let reason): session.end(.crashed(reason))
      default: session.end(.crashed("the browser ended unexpectedly"))
      }
    } else {
      pageEnded()
    }
  }

  /// A closed page and a crashed browser look alike, so wait briefly for the process's exit status.
  private func pageEnded() {
    client?.schedule(in: .milliseconds(100)) { [self] in
      if case .failed(let reason) = session.allocation.browser.end {
        close(1011, reason)
      } else {
        close(1000, "the page is closed")
      }
    }
  }
}

extension ByteBuffer {
  /// Appends bytes, without copying if the buffer is empty.
  fileprivate mutating func append(_ bytes: ByteBuffer) {
    if readableBytes == 0 { self = bytes } else { writeImmutableBuffer(bytes) }
  }
}
