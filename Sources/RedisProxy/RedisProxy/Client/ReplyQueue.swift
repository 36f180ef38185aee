import NIOCore

/// The order in which one client has to get its replies, whichever connection they come from.
///
/// Neighbouring commands on the same connection are one run, so that a pipeline to one server costs
/// nothing. What arrives before its turn is held. A piece of a delivery never spans two runs:
/// ``append(_:)`` tells whether a run goes on.
struct ReplyQueue<Source: Equatable> {
  private enum Run {
    case replies(from: Source, count: Int)
    case local(ByteBuffer)
  }

  private struct Buffered {
    var source: Source
    var pieces: [ByteBuffer]
    var replies: Int
  }

  private var runs = CircularBuffer<Run>(initialCapacity: 1)
  private var buffered: [Buffered] = []

  /// Replies that are still to come, those of the proxy itself not counted.
  private(set) var outstanding = 0
  /// Replies that were ever expected.
  private(set) var expected = 0
  /// Replies that have been written.
  var completed: Int { expected - outstanding }
  /// Bytes that arrived before their turn.
  private(set) var bufferedBytes = 0

  var isEmpty: Bool { runs.isEmpty }

  /// Expects one more reply, behind all others.
  ///
  /// - Returns: whether it continues the last run.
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

  /// Puts a reply of the proxy itself behind all others.
  ///
  /// - Returns: false if it is its turn already, and nothing was kept.
  mutating func append(local reply: ByteBuffer) -> Bool {
    guard !runs.isEmpty else { return false }
    runs.append(.local(reply))
    return true
  }

  /// Whether what this source sends is to be written at once.
  func isNext(of source: Source) -> Bool {
    if let first = runs.first, case .replies(source, _) = first { true } else { false }
  }

  /// The number, counted from 1, of the first command whose reply is to come from `source`;
  /// `Int.max` if there is none.
  func firstNumber(from source: Source) -> Int {
    var number = completed + 1
    for case .replies(let other, let count) in runs {
      if other == source { return number }
      number += count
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

  /// Notes that replies of the first run were written.
  ///
  /// - Returns: what may be written now.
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

  /// Keeps what came before its turn.
  mutating func buffer(_ piece: ByteBuffer, replies: Int, from source: Source) {
    bufferedBytes += piece.readableBytes
    if let last = buffered.indices.last(where: { buffered[$0].source == source }),
      buffered[last].replies == 0
    {
      // The rest of a reply whose start is held.
      buffered[last].pieces.append(piece)
      buffered[last].replies = replies
    } else {
      buffered.append(Buffered(source: source, pieces: [piece], replies: replies))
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
        for piece in next.pieces {
          bufferedBytes -= piece.readableBytes
          ready.append(piece)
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
