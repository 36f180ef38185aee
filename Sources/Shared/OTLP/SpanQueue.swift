import Core
import Synchronization

/// A bounded queue of spans awaiting export. Spans that do not fit are dropped and counted.
final class SpanQueue: Sendable {
  private let spans: Mutex<[SpanRecord]>
  private let capacity: Int
  private let batchSize: Int
  private let onDrop: @Sendable () -> Void

  /// Signalled when the queue becomes non-empty.
  let becameNonEmpty = WakeupSignal()
  /// Signalled when the queue holds a full batch.
  let batchReady = WakeupSignal()

  init(capacity: Int, batchSize: Int, onDrop: @escaping @Sendable () -> Void) {
    self.capacity = capacity
    self.batchSize = batchSize
    self.onDrop = onDrop
    spans = Mutex([])
  }

  var isEmpty: Bool { spans.withLock(\.isEmpty) }

  func append(_ span: SpanRecord) {
    let count = spans.withLock { spans -> Int? in
      guard spans.count < capacity else { return nil }
      spans.append(span)
      return spans.count
    }
    switch count {
    case nil: onDrop()
    case 1?: becameNonEmpty.signal()
    default: break
    }
    if count == batchSize { batchReady.signal() }
  }

  /// Removes and returns up to one batch of the oldest spans.
  func take() -> [SpanRecord] {
    spans.withLock { spans in
      let taken = Array(spans.prefix(batchSize))
      spans.removeFirst(taken.count)
      return taken
    }
  }

  /// Drops all spans and returns their number.
  func drain() -> Int {
    spans.withLock { spans in
      defer { spans = [] }
      return spans.count
    }
  }
}
