import JSON

/// Emits content blocks one at a time, as Anthropic's clients expect, even if the provider
/// interleaves the deltas of several tool calls.
///
/// One block is open and forwards its deltas at once; later blocks are buffered. The open block
/// closes when another is ready and it is complete: text always is, and a tool call is once its
/// arguments form a JSON object. Sequential calls are thus not delayed, and interleaved calls keep
/// their order.
struct ContentBlockQueue: Sendable {
  /// An exceeded limit.
  enum Overflow: Error, CustomStringConvertible {
    case tooManyBlocks(limit: Int)
    case bufferFull(limit: Int)

    var description: String {
      switch self {
      case .tooManyBlocks(let limit): "it has more than \(limit) content blocks"
      case .bufferFull(let limit): "more than \(limit) bytes of interleaved tool calls are buffered"
      }
    }
  }

  private var events: [MessagesStreamEvent] = []
  /// The number of blocks opened so far.
  private var openedCount = 0
  private var open: ContentBlock?
  private var queued: [ContentBlock] = []
  private var waitingBytes = 0
  /// The numbers of calls whose blocks are closed.
  private var closedCalls: Set<Int> = []
  private var calls = ToolCallIndexer()

  private let context: MessagesResponse.Context
  private let limits: MessagesStreamTranslator.Limits

  init(
    for context: MessagesResponse.Context, limits: MessagesStreamTranslator.Limits
  ) {
    self.context = context
    self.limits = limits
  }

  private(set) var hasTools = false

  /// Returns and clears the pending events.
  mutating func takeEvents() -> [MessagesStreamEvent] {
    defer { events = [] }
    return events
  }

  /// Adds a fragment of text or thinking.
  mutating func add(_ fragment: JSONNode, to kind: ContentBlock.Kind) throws(Overflow) {
    guard !fragment.rawContents.isEmpty else { return }
    if let last = queued.last {
      if last.kind != kind { try append(ContentBlock(kind)) }
      try buffer(fragment, at: queued.count - 1)
    } else {
      if open?.kind != kind { try append(ContentBlock(kind)) }
      if queued.isEmpty {
        emit(fragment.rawContents)
      } else {
        try buffer(fragment, at: queued.count - 1)
      }
    }
    advance()
  }

  mutating func add(call delta: JSONNode) throws(Overflow) {
    let function = delta.member("function")
    let id = delta.member("id")
    let number = calls.number(of: delta)
    // Only whitespace can follow complete arguments.
    if closedCalls.contains(number) { return }
    let kind = ContentBlock.Kind.tool(number)
    if open?.kind != kind, !queued.contains(where: { $0.kind == kind }) {
      try append(ContentBlock(kind))
    }
    let arguments = function?.member("arguments")
    if open?.kind == kind {
      guard let arguments, open?.scan(arguments: arguments) == true else { return }
      emit(arguments.rawContents)
    } else if let position = queued.firstIndex(where: { $0.kind == kind }) {
      if let id, queued[position].id.isEmpty {
        try countBufferedBytes(id)
        queued[position].id.append(id)
      }
      if let name = function?.member("name"), queued[position].name.isEmpty {
        try countBufferedBytes(name)
        queued[position].name.append(name)
      }
      if let arguments, queued[position].scan(arguments: arguments) {
        try buffer(arguments, at: position)
      }
    }
    advance()
  }

  /// Flushes and closes all blocks. Tool calls that never received a name are dropped.
  mutating func finish() {
    closeOpen()
    queued.removeAll { !$0.canOpen }
    while !queued.isEmpty {
      openNext()
      closeOpen()
    }
  }

  private mutating func append(_ block: ContentBlock) throws(Overflow) {
    guard openedCount + queued.count < limits.blocks else {
      throw .tooManyBlocks(limit: limits.blocks)
    }
    queued.append(block)
    advance()
  }

  private mutating func buffer(_ fragment: JSONNode, at position: Int) throws(Overflow) {
    try countBufferedBytes(fragment)
    queued[position].buffer(fragment)
  }

  private mutating func countBufferedBytes(_ text: JSONNode) throws(Overflow) {
    waitingBytes += text.rawContents.count
    guard waitingBytes <= limits.waitingBytes else {
      throw .bufferFull(limit: limits.waitingBytes)
    }
  }

  private mutating func advance() {
    while let next = queued.first, next.canOpen, open?.isComplete ?? true {
      closeOpen()
      openNext()
    }
  }

  private mutating func openNext() {
    var block = queued.removeFirst()
    if case .tool = block.kind { hasTools = true }
    let buffered = block.takeBuffered()
    waitingBytes -= buffered.bytes.count + block.id.bytes.count + block.name.bytes.count
    events.append(block.start(index: openedCount, for: context))
    openedCount += 1
    open = block
    if !buffered.isEmpty { emit(buffered.bytes) }
  }

  private mutating func closeOpen() {
    guard let block = open else { return }
    if case .tool(let number) = block.kind {
      closedCalls.insert(number)
      // Clients parse the arguments, and empty text is not valid JSON.
      if block.arguments.isBlank { emit("{}".utf8) }
    }
    events.append(
      MessagesStreamEvent(.contentBlockStop) { $0.field("index", openedCount - 1) })
    open = nil
  }

  private mutating func emit(_ fragment: some Collection<UInt8>) {
    guard let open else { return }
    events.append(open.delta(index: openedCount - 1, fragment))
  }
}
