import Logging
import NIOCore
import RedisCommands
import RedisUpstream

/// Writes one client's replies in command order, and applies backpressure if it reads too slowly.
///
/// Backpressure pauses reading from the Redis connection (the upstream). If other clients share
/// that connection, the replies are kept in memory instead, in a backlog.
final class ReplyWriter {
  /// The bytes of out-of-order replies above which their server connection is paused.
  private static let outOfOrderLimit = 1 << 20

  private(set) var queue = ReplyQueue<ObjectIdentifier>()
  private(set) var needsFlush = false

  private unowned let client: ClientHandler
  private let worker: ProxyWorker
  private let manager: UpstreamManager
  /// Nil once the client is closing.
  private var context: ChannelHandlerContext?
  /// Replies beyond the socket's buffer. Nil while backpressure is enough.
  private var backlog: ReplyBacklog?
  /// Closes the client unless it reads some of a full backlog.
  private var overflowTimer: Scheduled<Void>?
  /// The server connections that are not being read because of this client.
  private var paused: [UpstreamConnection] = []

  init(client: ClientHandler) {
    self.client = client
    worker = client.worker
    manager = worker.manager
  }

  var hasBacklog: Bool { backlog != nil }

  func open(_ context: ChannelHandlerContext) { self.context = context }

  /// Stops writing and resumes all paused server connections.
  func close(writingBacklog: Bool) {
    let (context, backlog) = (self.context, self.backlog)
    (self.context, self.backlog, needsFlush) = (nil, nil, false)
    overflowTimer?.cancel()
    resumeUpstreams()
    while writingBacklog, let chunk = backlog?.next() {
      context?.write(NIOAny(chunk), promise: nil)
    }
  }

  // MARK: Ordering

  /// Reserves the next position for a reply from `upstream`.
  ///
  /// - Returns: Whether the previous command went to the same connection.
  func expectReply(from upstream: UpstreamConnection) -> Bool {
    queue.append(ObjectIdentifier(upstream))
  }

  /// Expects from `new` the replies that `old` has not delivered. Returns false if one precedes the
  /// command number `lastWrite`, because a read must not see a write that was sent after it.
  func moveReplies(
    from old: UpstreamConnection, to new: UpstreamConnection, unlessBefore lastWrite: Int
  ) -> Bool {
    guard queue.firstSequenceNumber(from: ObjectIdentifier(old)) >= lastWrite else { return false }
    queue.replace(ObjectIdentifier(old), with: ObjectIdentifier(new))
    return true
  }

  /// Writes a server's replies, or buffers them until all earlier replies have been written.
  func write(_ bytes: ByteBuffer, replies: Int, from upstream: UpstreamConnection) {
    if queue.isNext(ObjectIdentifier(upstream)) {
      send(bytes, from: upstream)
      for next in queue.written(replies) { send(next, from: nil) }
      resumeUpstreams()
    } else {
      queue.buffer(Self.compact(bytes), replies: replies, from: ObjectIdentifier(upstream))
      if queue.bufferedBytes > Self.outOfOrderLimit { pause(upstream) }
    }
  }

  /// Writes bytes from a connection that is only relayed, as in Pub/Sub, so none are out of order.
  func relay(_ bytes: ByteBuffer, replies: Int, from upstream: UpstreamConnection) {
    _ = queue.written(replies)
    send(bytes, from: upstream)
  }

  /// Reserves the next position for a reply that ``write(whole:replies:)`` will bring.
  func expectWholeReply() { _ = queue.append(ObjectIdentifier(self)) }

  /// Writes complete replies or messages from a cluster. Its nodes cannot be paused for one client,
  /// so a client whose backlog is full is closed.
  func write(whole bytes: ByteBuffer, replies: Int) {
    if backlog == nil, context?.channel.isWritable == false {
      backlog = ReplyBacklog(total: worker.registry.bufferedReplies)
    }
    guard backlogHasCapacity else { return closeSlowClient() }
    send(bytes, from: nil)
    for next in queue.written(replies) { send(next, from: nil) }
    if replies == 0 { client.scheduleFlush() }
  }

  /// Writes a reply that the proxy generated, after all earlier replies.
  func write(local reply: ByteBuffer) {
    guard !queue.isEmpty else { return send(reply, from: nil) }
    // The client stands in for a connection whose reply has arrived early.
    _ = queue.append(ObjectIdentifier(client))
    queue.buffer(reply, replies: 1, from: ObjectIdentifier(client))
  }

  /// Flushes the channel and writes as much of the backlog as it accepts.
  func flush() {
    guard let context else { return }
    if needsFlush {
      needsFlush = false
      context.flush()
    }
    guard backlog != nil else { return }
    while context.channel.isWritable, let chunk = backlog?.next() {
      overflowTimer?.cancel()
      overflowTimer = nil
      // With TLS only flushed bytes count against writability.
      context.writeAndFlush(NIOAny(chunk), promise: nil)
    }
    if context.channel.isWritable { backlog = nil }
    resumeUpstreams()
  }

  private func send(_ bytes: ByteBuffer, from upstream: UpstreamConnection?) {
    guard let context, bytes.readableBytes > 0 else { return }
    if backlog == nil {
      needsFlush = true
      context.write(NIOAny(Self.compact(bytes)), promise: nil)
    } else {
      backlog?.append(bytes)
    }
    if let upstream, !hasCapacity(for: upstream) { pause(upstream) }
  }

  /// Copies a small slice, so that it does not retain a large receive buffer.
  private static func compact(_ bytes: ByteBuffer) -> ByteBuffer {
    bytes.readableBytes * 8 < bytes.storageCapacity ? ByteBuffer(buffer: bytes) : bytes
  }

  // MARK: Backpressure

  /// Returns whether more replies can be accepted.
  ///
  /// A full socket normally causes backpressure. A backlog is started instead if that would block
  /// other clients of `upstream`, or deadlock a client that reads only after it has written.
  func hasCapacity(for upstream: UpstreamConnection? = nil) -> Bool {
    guard let context else { return false }
    if backlog == nil {
      if context.channel.isWritable { return true }
      guard client.router.input.isFull || upstream?.hasClients(besides: client) == true else {
        return false
      }
      backlog = ReplyBacklog(total: worker.registry.bufferedReplies)
    }
    if backlogHasCapacity { return true }
    guard overflowTimer == nil else { return false }
    overflowTimer = context.eventLoop.assumeIsolated().scheduleTask(
      in: SharedConnectionPool.slowClientTimeout
    ) {
      [self, client] in
      overflowTimer = nil
      // Other clients may have freed memory in the meantime.
      if backlogHasCapacity { client.scheduleFlush() } else { closeSlowClient() }
    }
    return false
  }

  /// The limit applies to all clients together. Unauthenticated clients get no share of it.
  private var backlogHasCapacity: Bool {
    guard let backlog, backlog.count > 0 else { return true }
    return !manager.requiresLogin(client.router.session.key)
      && worker.registry.bufferedReplies.count < manager.options.maximumReplyBuffer
  }

  private func pause(_ upstream: UpstreamConnection) {
    if upstream.pauseReading(for: client) { paused.append(upstream) }
  }

  /// Resumes the paused server connections whose replies can be accepted again.
  func resumeUpstreams() {
    guard !paused.isEmpty else { return }
    for upstream in exchange(&paused, with: []) {
      if context == nil || canResume(upstream) {
        upstream.resumeReading()
      } else {
        paused.append(upstream)
      }
    }
  }

  private func canResume(_ upstream: UpstreamConnection) -> Bool {
    guard hasCapacity(for: upstream) else { return false }
    return queue.bufferedBytes <= Self.outOfOrderLimit || queue.isNext(ObjectIdentifier(upstream))
  }

  /// Closes a client whose unread replies can no longer be buffered.
  func closeSlowClient() {
    guard let context else { return }
    manager.metrics.slowClients += 1
    manager.logger.warning(
      "Closing a client that does not read its replies; see --max-reply-buffer-bytes",
      metadata: [
        "client": "\(ClientListEntry.format(context.channel.remoteAddress))",
        "buffered_bytes": "\((backlog?.count ?? 0) + queue.bufferedBytes)",
        "limit": "\(manager.options.maximumReplyBuffer)",
      ])
    client.close()
  }
}
