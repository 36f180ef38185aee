package import NIOCore

/// An incremental parser for the Redis protocol, RESP2 or RESP3.
///
/// Call ``append(_:)`` with received bytes, then ``next()`` until it returns nil. Open aggregates
/// are kept on an explicit stack, so the cost is linear however the input is nested or split.
/// Attributes, which servers may put in front of any value, are discarded.
package struct RESPParser: Sendable {
  private enum Expectation {
    case header
    case payload(RESPPayloadKind, length: Int)
  }

  private let limits: RESPLimits
  private var input = ReceiveBuffer()
  private var frames: [RESPFrame] = []
  private var expectation = Expectation.header
  private var elements = 0
  private var length = 0
  private var failure: RESPError?

  package init(limits: RESPLimits = .client) {
    self.limits = limits
  }

  /// Whether no partial value is buffered.
  package var isBetweenValues: Bool {
    if case .payload = expectation { return false }
    return input.count == 0 && frames.isEmpty
  }

  /// Buffers received bytes. Parsing happens in ``next()``.
  package mutating func append(_ bytes: ByteBuffer) {
    input.append(bytes)
  }

  /// Returns the next complete value, or nil if more bytes are needed.
  ///
  /// After an error, every later call throws the same error.
  package mutating func next() throws(RESPError) -> RESPValue? {
    if let failure { throw failure }
    do throws(RESPError) {
      return try advance()
    } catch {
      failure = error
      frames = []
      input = ReceiveBuffer()
      throw error
    }
  }

  private mutating func advance() throws(RESPError) -> RESPValue? {
    while true {
      let step: RESPFrame.Step
      let start = input.offset
      switch expectation {
      case .header:
        guard let line = try input.readHeader(lineLength: limits.lineLength) else { return nil }
        try count(length: line.length, at: start)
        step = try open(line.header, at: start)
      case .payload(let kind, let length):
        guard let payload = try input.readPayload(length: length) else { return nil }
        expectation = .header
        step = try close(kind, payload, at: start)
      }
      if let value = try deliver(step, at: start) {
        elements = 0
        length = 0
        return value
      }
    }
  }

  /// Adds a completed value to the enclosing aggregates.
  ///
  /// - Returns: The top-level value, once it is complete.
  private mutating func deliver(
    _ step: RESPFrame.Step, at start: Int64
  ) throws(RESPError) -> RESPValue? {
    var step = step
    while true {
      switch step {
      case .pending: return nil
      case .attributes:
        try push(.attributes, at: start)
        return nil
      case .complete(let value):
        guard let last = frames.indices.last else { return value }
        if frames[last].isStreamedAggregate {
          try count(elements: 1, of: frames[last].count + 1, at: start)
        }
        step = frames[last].append(value)
        if case .pending = step { return nil }
        frames.removeLast()
      }
    }
  }

  private mutating func open(
    _ header: RESPHeader, at start: Int64
  ) throws(RESPError) -> RESPFrame.Step {
    if let frame = frames.last, frame.isStreamedString {
      guard case .chunk = header else {
        throw RESPError(.misplaced, at: start, "only chunks may follow '$?'")
      }
    }
    switch header {
    case .value(let value): return .complete(value)
    case .payload(let kind, let length):
      try expect(kind, length: length, at: start)
      return .pending
    case .streamedString:
      try push(.streamedString, at: start)
      return .pending
    case .aggregate(let kind, let count):
      return try open(kind, count: count, at: start)
    case .chunk(let length):
      guard let frame = frames.last, frame.isStreamedString else {
        throw RESPError(.misplaced, at: start, "';' is not preceded by '$?'")
      }
      guard length > 0 else { return frames.removeLast().end() ?? .pending }
      try expect(.chunk, length: length, at: start)
      return .pending
    case .end:
      guard let frame = frames.last, frame.isStreamedAggregate, let step = frame.end() else {
        throw RESPError(.misplaced, at: start, "'.' is outside a streamed aggregate")
      }
      frames.removeLast()
      return step
    }
  }

  private mutating func open(
    _ kind: RESPAggregateKind, count: Int?, at start: Int64
  ) throws(RESPError) -> RESPFrame.Step {
    if kind == .push, !frames.isEmpty {
      throw RESPError(.misplaced, at: start, "'>' may not be inside another value")
    }
    var values: Int?
    if let count {
      let (product, overflow) = count.multipliedReportingOverflow(by: kind.valuesPerElement)
      values = overflow ? .max : product
      try self.count(elements: values ?? 0, of: values ?? 0, at: start)
    }
    let frame = RESPFrame(kind, values: values)
    guard case .pending = frame.initialStep else { return frame.initialStep }
    try push(frame, at: start)
    return .pending
  }

  private mutating func expect(
    _ kind: RESPPayloadKind, length: Int, at start: Int64
  ) throws(RESPError) {
    guard length <= limits.bulkLength else {
      throw RESPError(
        .limitExceeded, at: start,
        "a payload of \(length) bytes is longer than \(limits.bulkLength)")
    }
    try count(length: length + 2, at: start)
    expectation = .payload(kind, length: length)
  }

  private mutating func close(
    _ kind: RESPPayloadKind, _ payload: ByteBuffer, at start: Int64
  ) throws(RESPError) -> RESPFrame.Step {
    switch kind {
    case .string: return .complete(.bulkString(payload))
    case .error: return .complete(.bulkError(payload))
    case .verbatim:
      guard let value = RESPValue(verbatim: payload) else {
        throw RESPError(
          .malformed, at: start, "'=' must start with a three-byte format and a colon")
      }
      return .complete(value)
    case .chunk:
      guard frames[frames.count - 1].append(chunk: payload) <= limits.bulkLength else {
        throw RESPError(
          .limitExceeded, at: start,
          "a streamed string is longer than \(limits.bulkLength) bytes")
      }
      return .pending
    }
  }

  private mutating func push(_ frame: RESPFrame, at start: Int64) throws(RESPError) {
    guard frames.count < limits.depth else {
      throw RESPError(
        .limitExceeded, at: start, "values are nested deeper than \(limits.depth) levels")
    }
    frames.append(frame)
  }

  private mutating func count(
    elements added: Int, of aggregate: Int, at start: Int64
  ) throws(RESPError) {
    guard aggregate <= limits.elementsPerAggregate else {
      throw RESPError(
        .limitExceeded, at: start,
        "an aggregate has more than \(limits.elementsPerAggregate) elements")
    }
    // Each addend is bounded by the check above, so that this cannot overflow.
    elements += added
    guard elements <= limits.elementsPerReply else {
      throw RESPError(
        .limitExceeded, at: start, "a reply has more than \(limits.elementsPerReply) elements")
    }
  }

  private mutating func count(length added: Int, at start: Int64) throws(RESPError) {
    length += added
    guard length <= limits.replyLength else {
      throw RESPError(
        .limitExceeded, at: start, "a reply is longer than \(limits.replyLength) bytes")
    }
  }
}
