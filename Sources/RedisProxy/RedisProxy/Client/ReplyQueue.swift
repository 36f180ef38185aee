import NIOCore

/// Keeps one client's replies in command order when they come from several connections.
///
/// `Source` identifies a server connection. Consecutive commands on one form a run, which is just a
/// counter. Replies that arrive early are buffered. One delivery must never span two runs;
/// ``append(_:)`` reports whether a run continues.
struct ReplyQueue<Source: Equatable> {
  /// Consecutive replies from one connection, or one reply that the proxy generated.
  private enum Run {
    case replies(from: Source, count: Int)
    case local(ByteBuffer)
  }

  private struct Buffered {
    var source: Source
    var chunks: [ByteBuffer]
    var replies: Int
  }

  private var runs = CircularBuffer<Run>(initialCapacity: 1)
  private var buffered: [Buffered] = []

  /// The number of server replies that have not been written.
  private(set) var outstanding = 0
  /// The number of commands sent so far, which is the sequence number of the last one.
  private(set) var expected = 0
  /// The number of server replies that have been written.
  var completed: Int { expected - outstanding }
  /// The size of the replies that arrived early.
  private(set) var bufferedBytes = 0

  var isEmpty: Bool { runs.isEmpty }

  /// Expects one more reply from `source`, after all others.
  ///
  /// - Returns: Whether it continues the last run.
  mutating func append(_ source: Source) -> Bool {
    outstanding += 1
    expected += 1
    if let last = runs.last, case .replies(source, let count) = last {
      runs[runs.index(before: runs.endIndex)] = .replies(from: source, count: count + 1)
      return true
    }
    runs.append(.replies(from: source, count: 1))
    return false
  }

  /// Queues a reply that the proxy generated.
  ///
  /// - Returns: False, without queueing it, if it can be written immediately.
  mutating func append(local reply: ByteBuffer) -> Bool {
    guard !runs.isEmpty else { return false }
    runs.append(.local(reply))
    return true
  }

  /// Returns whether the next reply to write comes from `source`.
  func isNext(_ source: Source) -> Bool {
    if let first = runs.first, case .replies(source, _) = first { true } else { false }
  }

  /// Returns the sequence number, from 1, of the first command waiting for `source`, or `Int.max`.
  func firstSequenceNumber(from source: Source) -> Int {
    var sequenceNumber = completed + 1
    for case .replies(let other, let count) in runs {
      if other == source { return sequenceNumber }
      sequenceNumber += count
    }
    return .max
  }

  /// Expects from `new` the replies that were to come from `old`. Nothing may be expected from `new`.
  mutating func replace(_ old: Source, with new: Source) {
    for index in runs.indices {
      if case .replies(old, let count) = runs[index] {
        runs[index] = .replies(from: new, count: count)
      }
    }
    for index in buffered.indices where buffered[index].source == old {
      buffered[index].source = new
    }
  }

  /// Records that replies of the first run were written.
  ///
  /// - Returns: The buffered replies that can be written now.
  mutating func written(_ replies: Int) -> [ByteBuffer] {
    guard replies > 0, let first = runs.first, case .replies(let source, let count) = first else {
      return []
    }
    outstanding -= replies
    if count > replies {
      runs[runs.startIndex] = .replies(from: source, count: count - replies)
      return []
    }
    _ = runs.popFirst()
    return runs.isEmpty ? [] : release()
  }

  /// Buffers bytes that arrived early. `replies` is the number of replies that end in them.
  mutating func buffer(_ chunk: ByteBuffer, replies: Int, from source: Source) {
    bufferedBytes += chunk.readableBytes
    if let last = buffered.indices.last(where: { buffered[$0].source == source }),
      buffered[last].replies == 0
    {
      // This continues a partly buffered reply.
      buffered[last].chunks.append(chunk)
      buffered[last].replies = replies
    } else {
      buffered.append(Buffered(source: source, chunks: [chunk], replies: replies))
    }
  }

  private mutating func release() -> [ByteBuffer] {
    var ready: [ByteBuffer] = []
    while let first = runs.first {
      switch first {
      case .local(let reply):
        ready.append(reply)
        runs.removeFirst()
      case .replies(let source, let count):
        guard let index = buffered.firstIndex(where: { $0.source == source }) else { return ready }
        let next = buffered.remove(at: index)
        for chunk in next.chunks {
          bufferedBytes -= chunk.readableBytes
          ready.append(chunk)
        }
        outstanding -= next.replies
        if next.replies < count {
          runs[runs.startIndex] = .replies(from: source, count: count - next.replies)
        } else {
          runs.removeFirst()
        }
      }
    }
    return ready
  }
}
