import NIOCore

/// A partly received Redis value on ``RESPParser``'s stack: an aggregate, such as an array or a
/// map, or a string that is streamed in chunks.
///
/// Collections are stored side by side, not as payloads of an enumeration, so that they grow in
/// place.
struct RESPFrame: Sendable {
  private enum Kind {
    case aggregate(RESPAggregateKind)
    case streamedString
    /// Attributes that are complete and wait for the value that they describe.
    case attributes
  }

  enum Step {
    /// Not complete yet.
    case pending
    case complete(RESPValue)
    /// Complete, and the next value belongs to it.
    case attributes
  }

  private let kind: Kind
  /// The number of values still expected; nil if an end marker terminates the aggregate.
  private var remaining: Int?
  /// The number of values appended.
  private(set) var count = 0
  private var elements: [RESPValue] = []
  private var entries: [RESPMapEntry] = []
  private var key: RESPValue?
  private var text = ByteBuffer()

  var isStreamedString: Bool {
    if case .streamedString = kind { true } else { false }
  }
  var isStreamedAggregate: Bool { remaining == nil && !isStreamedString }

  /// Starts an aggregate of `values` values; nil for a streamed one.
  init(_ aggregate: RESPAggregateKind, values: Int?) {
    kind = .aggregate(aggregate)
    remaining = values
    // The count is untrusted, so limit the reserved capacity.
    let capacity = min(values ?? 0, 256)
    if aggregate.valuesPerElement == 2 {
      entries.reserveCapacity(capacity / 2)
    } else {
      elements.reserveCapacity(capacity)
    }
  }

  private init(kind: Kind, remaining: Int? = nil) {
    self.kind = kind
    self.remaining = remaining
  }

  static var attributes: RESPFrame { RESPFrame(kind: .attributes, remaining: 1) }
  static var streamedString: RESPFrame { RESPFrame(kind: .streamedString) }

  /// The step right after the header: complete only if the aggregate is empty.
  var initialStep: Step { remaining == 0 ? finished : .pending }

  mutating func append(_ value: RESPValue) -> Step {
    count += 1
    switch kind {
    case .attributes: return .complete(value)
    case .streamedString: return .pending
    case .aggregate(let aggregate) where aggregate.valuesPerElement == 1: elements.append(value)
    case .aggregate:
      if let key {
        entries.append(RESPMapEntry(key: key, value: value))
        self.key = nil
      } else {
        key = value
      }
    }
    guard let left = remaining else { return .pending }
    remaining = left - 1
    return left == 1 ? finished : .pending
  }

  /// - Returns: The total length of the chunks so far.
  mutating func append(chunk: ByteBuffer) -> Int {
    text.writeImmutableBuffer(chunk)
    return text.readableBytes
  }

  /// Completes the value at an end marker. Returns nil if a map's last key has no value.
  func end() -> Step? { key == nil ? finished : nil }

  private var finished: Step {
    switch kind {
    case .aggregate(.array): .complete(.array(elements))
    case .aggregate(.set): .complete(.set(elements))
    case .aggregate(.push): .complete(.push(elements))
    case .aggregate(.map): .complete(.map(entries))
    case .aggregate(.attribute): .attributes
    case .streamedString: .complete(.bulkString(text))
    case .attributes: .pending
    }
  }
}
