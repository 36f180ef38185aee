import Core
import Synchronization

/// A bounded queue of spans awaiting export. Spans that do not fit are dropped and counted.
///
/// Spans with prompts or answers displace the others and leave first, because anyone can cause a span without them.
final class SpanQueue: Sendable {
  private struct Spans {
    var withContent: [SpanRecord] = []
    var others: [SpanRecord] = []

    var count: Int { withContent.count + others.count }
  }

  /// A batch ends once it has this much content, so that a collector does not refuse it for its size.
  private static let batchContentBytes = 1 << 20

  private let spans = Mutex(Spans())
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
  }

  var isEmpty: Bool { spans.withLock { $0.count == 0 } }
  var hasFullBatch: Bool { spans.withLock { $0.count >= batchSize } }

  func append(_ span: SpanRecord) {
    let hasContent = span.contentBytes > 0
    let count = spans.withLock { spans -> Int? in
      guard spans.count < capacity else {
        if hasContent, spans.others.popLast() != nil { spans.withContent.append(span) }
        return nil
      }
      if hasContent { spans.withContent.append(span) } else { spans.others.append(span) }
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
      var taken: [SpanRecord] = []
      var bytes = 0
      for span in spans.withContent.prefix(batchSize) where bytes < Self.batchContentBytes {
        taken.append(span)
        bytes += span.contentBytes
      }
      spans.withContent.removeFirst(taken.count)
      let count = min(batchSize - taken.count, spans.others.count)
      taken += spans.others.prefix(count)
      spans.others.removeFirst(count)
      return taken
    }
  }

  /// Drops all spans and returns their number.
  func drain() -> Int {
    spans.withLock { spans in
      defer { spans = Spans() }
      return spans.count
    }
  }
}
