import NIOCore

/// Keeps one client's replies in command order when they come from several connections.
///
/// `Source` identifies a server connection. Consecutive commands on one form a run, which is just a
/// counter. Replies that arrive early are buffered. One delivery must never span two runs;
/// ``append(_:)`` reports whether a run continues.
struct ReplyQueue<Source: Equatable> {
  /// Consecutive replies from one connection.
  private struct Run {
    var source: Source
    var count: Int
  }

  private struct Buffered {
    var source: Source
    var chunks: [ByteBuffer]
    var replies: Int
  }

  private var runs = CircularBuffer<Run>(initialCapacity: 1)
  private var buffered: [Buffered] = []

  /// The number of replies that have not been written.
  private(set) var outstanding = 0
  /// The number of commands sent so far, which is the sequence number of the last one.
  private(set) var expected = 0
  /// The number of replies that have been written.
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
    if runs.last?.source == source {
      runs[runs.index(before: runs.endIndex)].count += 1
      return true
    }
    runs.append(Run(source: source, count: 1))
    return false
  }

  /// Returns whether the next reply to write comes from `source`.
  func isNext(_ source: Source) -> Bool { runs.first?.source == source }

  /// Returns the sequence number, from 1, of the first command waiting for `source`, or `Int.max`.
  func firstSequenceNumber(from source: Source) -> Int {
    var sequenceNumber = completed + 1
    for run in runs {
      if run.source == source { return sequenceNumber }
      sequenceNumber += run.count
    }
    return .max
  }

  /// Expects from `new` the replies that were to come from `old`. Nothing may be expected from `new`.
  mutating func replace(_ old: Source, with new: Source) {
    for index in runs.indices where runs[index].source == old { runs[index].source = new }
    for index in buffered.indices where buffered[index].source == old {
      buffered[index].source = new
    }
  }

  /// Records that replies of the first run were written.
  ///
  /// - Returns: The buffered replies that can be written now.
  mutating func written(_ replies: Int) -> [ByteBuffer] {
    guard replies > 0, !runs.isEmpty else { return [] }
    guard removeReplies(replies) else { return [] }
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

  /// Removes replies from the first run. Returns whether they were its last.
  private mutating func removeReplies(_ replies: Int) -> Bool {
    outstanding -= replies
    runs[runs.startIndex].count -= replies
    guard runs[runs.startIndex].count <= 0 else { return false }
    _ = runs.popFirst()
    return true
  }

  private mutating func release() -> [ByteBuffer] {
    var ready: [ByteBuffer] = []
    while let run = runs.first, let index = buffered.firstIndex(where: { $0.source == run.source })
    {
      let next = buffered.remove(at: index)
      for chunk in next.chunks { bufferedBytes -= chunk.readableBytes }
      ready += next.chunks
      _ = removeReplies(next.replies)
    }
    return ready
  }
}
