import NIOCore
import Redis
import Synchronization

extension RedisEntryStore {
  /// How long to wait before looking again for a stream that nobody knows: its id may have been
  /// faster than its first batch.
  private static let secondLooks: [Duration] = [.milliseconds(100), .milliseconds(400)]

  /// - Returns: how long ago somebody read the stream; nil if nobody ever has.
  func append(
    _ batch: AppendQueue.Batch, of sink: RedisSink
  ) async throws(RedisError) -> Duration? {
    // Until its end a stream is kept for as long as its writer is believed to live.
    let timeToLive =
      batch.isLast ? limits.timeToLive : max(limits.timeToLive, configuration.lease)
    var arguments: [RESPArgument] = [
      .bytes(ByteBuffer(bytes: sink.owner.bytes)),
      .integer(timeToLive.milliseconds), .integer(configuration.lease.milliseconds),
      .integer(Int64(limits.streamBytes)), .integer(Int64(limits.streamEvents)),
      .integer(batch.isLast ? 1 : 0), .integer(Int64(batch.first)),
    ]
    for entry in batch.entries { arguments.append(.bytes(ByteBuffer(bytes: entry.bytes))) }
    let reply = try await client.evaluate(
      RedisStreamScripts.append, keys: keys.both(sink.name), arguments: arguments,
      timeout: configuration.commandTimeout)
    guard let silence = reply.array?.last?.integer, silence >= 0 else { return nil }
    sink.note(readerPosition: UInt32(clamping: reply.array?.first?.integer ?? 0))
    return .milliseconds(silence)
  }

  /// A stream is bounded by itself alone, and readers come from anywhere.
  package func place(in name: StreamName, after position: UInt32) -> (any ReaderPlace)? { nil }

  package var room: Int { .max }

  package func read(
    _ name: StreamName, owner: OwnerMark, after position: UInt32
  ) async throws(ResumeError) -> EntryPage {
    for pause in Self.secondLooks {
      if let page = try await look(name, owner: owner, after: position) { return page }
      do { try await clock.sleep(until: clock.now + pause) } catch { throw .cancelled }
    }
    guard let page = try await look(name, owner: owner, after: position) else { throw .gone }
    return page
  }

  /// - Returns: nil if nobody knows the stream.
  private func look(
    _ name: StreamName, owner: OwnerMark, after position: UInt32
  ) async throws(ResumeError) -> EntryPage? {
    let sink = sinks.withLock { $0[name] }
    // Noted before Redis is asked: what it had then and does not show, it has forgotten.
    let stored = sink?.stored ?? 0
    let reply: RESPValue
    do throws(RedisError) {
      reply = try await client.evaluate(
        RedisStreamScripts.read, keys: keys.both(name),
        arguments: [
          .bytes(ByteBuffer(bytes: owner.bytes)), .integer(Int64(position)),
          .integer(Int64(limits.pageBytes)), .integer(Int64(limits.pageEvents)),
        ], timeout: configuration.commandTimeout)
    } catch {
      throw error.kind == .cancelled ? .cancelled : .unavailable(error.description)
    }
    guard let parts = reply.array, let status = parts.first?.string else {
      throw .unavailable("Redis answered what makes no sense")
    }
    switch status {
    case "open":
      let page = try self.page(parts)
      // It has come back with what it had some time ago.
      if page.entries.isEmpty, position < stored { throw .gone }
      return page
    case "foreign": throw .foreign
    case "gone": throw .gone
    default:
      guard let sink else { return nil }
      guard sink.owner == owner else { throw .foreign }
      guard position >= stored else { throw .gone }
      // It is written here, and Redis has not heard of it yet.
      return EntryPage(entries: [], writer: .running(lookAgain: .milliseconds(100)))
    }
  }

  private func page(_ parts: [RESPValue]) throws(ResumeError) -> EntryPage {
    guard parts.count >= 3, let ended = parts[1].integer, let lease = parts[2].integer else {
      throw .unavailable("Redis answered what makes no sense")
    }
    var entries: [SealedEntry] = []
    for place in stride(from: 3, to: parts.count - 1, by: 2) {
      guard let number = parts[place].string.flatMap(Self.number(ofEntry:)),
        let bytes = parts[place + 1].bytes
      else { throw .unreadable }
      entries.append(SealedEntry(number: number, bytes: Array(bytes.readableBytesView)))
    }
    let writer: EntryPage.Writer =
      if ended == 1 {
        .ended
      } else if lease <= 0 {
        .silent
      } else {
        // Half of a lease: a reader must not seem absent for a whole one.
        .running(lookAgain: min(.milliseconds(lease + 100), configuration.lease / 2))
      }
    return EntryPage(entries: entries, writer: writer)
  }

  /// The number in `<number>-0`.
  static func number(ofEntry id: String) -> UInt32? {
    id.firstIndex(of: "-").flatMap { UInt32(id[..<$0]) }
  }

  package func wait(
    for name: StreamName, after position: UInt32, until deadline: Duration
  ) async throws(ResumeError) {
    let sink = sinks.withLock { $0[name] }
    try await waiters.wait(
      for: name, after: position, until: deadline, isRemote: sink == nil
    ) {
      if let sink { return sink.stored > position || sink.isDone }
      self.watch.attend(name, after: position)
      return false
    }
  }
}

extension Duration {
  /// Whole milliseconds, at least one.
  var milliseconds: Int64 {
    let (seconds, attoseconds) = components
    return max(1, seconds * 1000 + attoseconds / 1_000_000_000_000_000)
  }
}
