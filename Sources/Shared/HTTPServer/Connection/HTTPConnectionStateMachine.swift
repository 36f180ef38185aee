import NIOCore
import NIOHTTP1

/// The HTTP/1.1 protocol state of one server connection. The responder is the application's request
/// handler.
///
/// It performs no I/O and reads no timers: `HTTPConnectionHandler` reports events and carries out
/// the returned actions.
struct HTTPConnectionStateMachine {
  private enum Input {
    case open
    /// The client has closed its side.
    case ended
    /// The client sent something that is not HTTP, or is too large.
    case failed(HTTPParserError)
  }

  private enum Output {
    /// Between two requests.
    case idle
    /// A request is being handled and its response has not begun.
    case awaitingResponse
    case streaming
    /// The last response is being flushed.
    case closing
    /// The last response is sent, and further input is discarded until the client closes.
    case lingering(since: NIODeadline)
  }

  private struct Request {
    let method: HTTPMethod
    let version: HTTPVersion
    let isUpgrade: Bool
    var expectsContinue: Bool
  }

  private let limits: HTTPServerLimits
  private var input = Input.open
  private var output = Output.idle
  private var buffer = RequestBuffer()
  private var encoder = ResponseEncoder()
  /// The current or most recent request.
  private var request: Request?
  private var isBodyConsumed = true
  private var isLastRequest = false
  private var isQuiescing = false
  /// Unlike `input`, this is also set when the end follows a parser error.
  private var isInputClosed = false
  private(set) var isClosed = false

  init(limits: HTTPServerLimits) { self.limits = limits }

  var hasSeenRequest: Bool { request != nil }
  var isHeadRequest: Bool { request?.method == .HEAD }
  var isInputOpen: Bool { if case .open = input { true } else { false } }

  /// Whether the whole current request has arrived, consumed or not.
  var isRequestComplete: Bool { isBodyConsumed || buffer.containsRequestEnd }

  /// Whether the current request still lacks all or part of its response.
  var isResponding: Bool {
    switch output {
    case .awaitingResponse, .streaming: true
    case .idle, .closing, .lingering: false
    }
  }

  var isStreaming: Bool { if case .streaming = output { !isClosed } else { false } }

  /// Whether the last response has been written.
  var isClosing: Bool {
    switch output {
    case .closing, .lingering: true
    case .idle, .awaitingResponse, .streaming: false
    }
  }

  var lingerStart: NIODeadline? { if case .lingering(let start) = output { start } else { nil } }

  /// Backpressure: `false` while the responder has enough buffered input.
  var wantsInput: Bool { buffer.bodyBytes < limits.bufferedBytes && buffer.headCount == 0 }

  // MARK: Channel events

  /// Buffers a request part. Returns `false` if it follows the last request and was discarded.
  mutating func receive(_ part: HTTPServerRequestPart) -> Bool {
    if isClosing { return false }
    buffer.append(part)
    return true
  }

  enum InputClosedAction {
    case close
    /// Let a waiting read see the end of the input.
    case resumeReader
  }

  mutating func inputClosed() -> InputClosedAction {
    isInputClosed = true
    if lingerStart != nil { return .close }
    // A client that wants another protocol does not close its side first.
    if case .awaitingResponse = output, request?.isUpgrade == true { return .close }
    if !limits.allowsHalfClosure, isRequestComplete, isResponding { return .close }
    if isInputOpen { input = .ended }
    return .resumeReader
  }

  mutating func parserFailed(_ error: HTTPParserError) {
    if isInputOpen { input = .failed(error) }
  }

  /// Begins a graceful shutdown: the next response that begins is the last.
  mutating func quiesce() { isQuiescing = true }

  /// Ends the connection after the current request.
  mutating func disableKeepAlive() { isLastRequest = true }

  mutating func channelClosed() {
    isClosed = true
    buffer.removeAll()
  }

  // MARK: Reading requests

  enum RequestAction {
    case handle(HTTPRequestHead)
    case wait
    /// Send an error response without calling the responder, then close.
    case reject(HTTPResponseStatus, includesBody: Bool)
    case closeAfterFlush
    case close
  }

  /// - Parameter isReceivingHead: Whether part of a head has arrived.
  mutating func nextRequest(isReceivingHead: Bool) -> RequestAction {
    if isLastRequest || isClosed { return .closeAfterFlush }
    if let part = buffer.popFirst() {
      guard case .head(let head) = part else { return .closeAfterFlush }
      // The client left before its request was started.
      if isInputClosed, !limits.allowsHalfClosure, buffer.containsRequestEnd { return .close }
      return beginRequest(head)
    }
    switch input {
    case .open: return isQuiescing && !isReceivingHead ? .closeAfterFlush : .wait
    case .ended: return .closeAfterFlush
    case .failed(let error):
      guard case .idle = output, error != .invalidEOFState else { return .close }
      return .reject(status(for: error), includesBody: true)
    }
  }

  private mutating func beginRequest(_ head: HTTPRequestHead) -> RequestAction {
    let traits = HTTPRequestTraits(head, requiresHost: limits.requiresHostHeader)
    request = Request(
      method: head.method, version: head.version, isUpgrade: traits.isUpgrade,
      expectsContinue: traits.expectsContinue)
    isBodyConsumed = false
    output = .awaitingResponse
    guard traits.isValid, let normalized = head.inOriginForm() else {
      return .reject(.badRequest, includesBody: head.method != .HEAD)
    }
    isLastRequest = isQuiescing || !head.isKeepAlive || traits.isUpgrade
    return .handle(normalized)
  }

  private func status(for error: HTTPParserError) -> HTTPResponseStatus {
    switch error {
    case .headerOverflow: .requestHeaderFieldsTooLarge
    case .invalidVersion: .httpVersionNotSupported
    case .invalidMethod where limits.allowedMethods != nil: .methodNotAllowed
    default: .badRequest
    }
  }

  /// Whether to send `100 Continue` before reading the body. True at most once per request.
  mutating func shouldSendContinue() -> Bool {
    guard !isBodyConsumed, request?.expectsContinue == true else { return false }
    request?.expectsContinue = false
    guard case .awaitingResponse = output else { return false }
    return buffer.isEmpty
  }

  enum BodyAction {
    /// The next chunk, or `nil` at the end of the body.
    case deliver(ByteBuffer?)
    case fail(HTTPServerError)
    case wait
  }

  mutating func nextBodyChunk() -> BodyAction {
    if isBodyConsumed { return .deliver(nil) }
    if let part = buffer.popFirst() {
      if case .body(let chunk) = part { return .deliver(chunk) }
      isBodyConsumed = true
      return .deliver(nil)
    }
    if isClosed { return .fail(.closed) }
    switch input {
    case .open: return .wait
    case .ended: return .fail(.incompleteBody)
    case .failed: return .fail(.malformed)
    }
  }

  /// Discards the buffered part of the current body. Returns whether that was all of it.
  private mutating func discardBody() -> Bool {
    while !isBodyConsumed {
      switch buffer.popFirst() {
      case .body: break
      case .end: isBodyConsumed = true
      case .head, nil: return false
      }
    }
    return true
  }

  // MARK: Writing responses

  /// Whether no byte of the current response has been handed to the channel.
  var isResponseUnsent: Bool {
    switch output {
    case .awaitingResponse: true
    case .streaming: encoder.isHoldingHead
    case .idle, .closing, .lingering: false
    }
  }

  mutating func beginResponse(_ head: HTTPServerResponseHead, length: Int?) throws(HTTPServerError)
  {
    guard case .awaitingResponse = output, let request else { throw .closed }
    // The server does not wait for the rest of a body that the responder did not read.
    if !isRequestComplete || isQuiescing { isLastRequest = true }
    encoder.begin(
      head, length: length, method: request.method, version: request.version,
      closesConnection: &isLastRequest)
    output = .streaming
  }

  /// Returns to the state before `beginResponse`, if nothing has been sent.
  mutating func discardUnsentResponse() -> Bool {
    guard isResponseUnsent else { return false }
    output = .awaitingResponse
    return true
  }

  mutating func write(_ chunk: ByteBuffer) throws(HTTPServerError) -> ResponseEncoder.Output {
    guard isStreaming else { throw .closed }
    guard let encoded = encoder.encode(chunk) else { throw .lengthMismatch }
    return encoded
  }

  enum FinishAction {
    /// Write the bytes and keep the connection.
    case write(ByteBuffer?)
    case writeAndClose(ByteBuffer?)
    /// Write the bytes, then linger because the client may still be sending.
    case writeAndLinger(ByteBuffer?)

    var bytes: ByteBuffer? {
      switch self {
      case .write(let bytes), .writeAndClose(let bytes), .writeAndLinger(let bytes): bytes
      }
    }
  }

  mutating func finishResponse() throws(HTTPServerError) -> FinishAction {
    guard isStreaming else { throw .closed }
    if encoder.isBodyIncomplete { throw .lengthMismatch }
    let bytes = encoder.finish()
    let wasRequestComplete = discardBody()
    if wasRequestComplete, !isLastRequest {
      output = .idle
      return .write(bytes)
    }
    beginClosing()
    return wasRequestComplete ? .writeAndClose(bytes) : .writeAndLinger(bytes)
  }

  /// Returns the bytes of an error response, which is the last on this connection.
  mutating func reject(_ status: HTTPResponseStatus, message: String? = nil, includesBody: Bool)
    -> ByteBuffer
  {
    beginClosing()
    return encoder.errorResponse(
      status, message: message, allowedMethods: limits.allowedMethods, includesBody: includesBody)
  }

  /// Returns the bytes of the 101 response, after which the connection no longer carries HTTP.
  mutating func upgrade(_ head: HTTPServerResponseHead) throws(HTTPServerError) -> ByteBuffer {
    guard case .awaitingResponse = output, isInputOpen, request?.isUpgrade == true, discardBody(),
      !isClosed
    else { throw .closed }
    beginClosing()
    var head = head
    head.add("connection", "upgrade")
    return head.serialized()
  }

  // MARK: Closing

  mutating func beginClosing() {
    isLastRequest = true
    output = .closing
  }

  /// Starts to discard input. Returns `false` if no more can arrive.
  mutating func beginLingering(now: NIODeadline) -> Bool {
    if isInputClosed || isClosed { return false }
    output = .lingering(since: now)
    buffer.removeAll()
    return true
  }
}
