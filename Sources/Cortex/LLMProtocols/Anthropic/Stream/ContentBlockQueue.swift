import JSON

/// The blocks of a streamed message, one after another as Anthropic's clients expect them, also when
/// the provider sends the deltas of several calls interleaved.
///
/// The first block is open and gets its deltas as they come; those behind it wait. It closes when
/// another one waits and nothing more can come for it: at once for text, and for a call when its
/// arguments are a whole JSON object. So calls that are sent one after another, as they nearly always
/// are, go out without delay, and interleaved ones keep their order.
struct ContentBlockQueue: Sendable {
  /// Which limit a message has passed.
  enum Overflow: Error, CustomStringConvertible {
    case tooManyBlocks(limit: Int)
    case tooMuchWaiting(limit: Int)

    var description: String {
      switch self {
      case .tooManyBlocks(let limit): "it has more than \(limit) content blocks"
      case .tooMuchWaiting(let limit): "more than \(limit) bytes of interleaved tool calls wait"
      }
    }
  }

  private var events: [MessagesStreamEvent] = []
  /// Blocks that were opened so far; the last of them is open unless `open` is nil.
  private var opened = 0
  private var open: ContentBlock?
  private var waiting: [ContentBlock] = []
  private var waitingBytes = 0
  /// The numbers of calls whose blocks are closed.
  private var closedCalls: Set<Int> = []
  private var calls = ToolCallIndexer()

  private let expectations: MessagesResponse.Expectations
  private let limits: MessagesStreamTranslator.Limits

  init(
    for expectations: MessagesResponse.Expectations, limits: MessagesStreamTranslator.Limits
  ) {
    self.expectations = expectations
    self.limits = limits
  }

  private(set) var hasTools = false

  /// Hands over the events made since the last time.
  mutating func takeEvents() -> [MessagesStreamEvent] {
    defer { events = [] }
    return events
  }

  /// - Parameter kind: text or thinking.
  mutating func add(_ fragment: JSONNode, to kind: ContentBlock.Kind) throws(Overflow) {
    guard !fragment.rawContents.isEmpty else { return }
    if let last = waiting.last {
      if last.kind != kind { try append(ContentBlock(kind)) }
      try hold(fragment, at: waiting.count - 1)
    } else {
      if open?.kind != kind { try append(ContentBlock(kind)) }
      if waiting.isEmpty {
        emit(fragment.rawContents)
      } else {
        try hold(fragment, at: waiting.count - 1)
      }
    }
    advance()
  }

  mutating func add(call delta: JSONNode) throws(Overflow) {
    let function = delta.member("function")
    let id = delta.member("id")
    let number = calls.number(of: delta)
    // Nothing may come behind a whole object but white space.
    if closedCalls.contains(number) { return }
    let kind = ContentBlock.Kind.tool(number)
    if open?.kind != kind, !waiting.contains(where: { $0.kind == kind }) {
      try append(ContentBlock(kind))
    }
    let arguments = function?.member("arguments")
    if open?.kind == kind {
      guard let arguments, open?.note(arguments: arguments) == true else { return }
      emit(arguments.rawContents)
    } else if let position = waiting.firstIndex(where: { $0.kind == kind }) {
      if let id, waiting[position].id.isEmpty {
        try count(id)
        waiting[position].id.append(id)
      }
      if let name = function?.member("name"), waiting[position].name.isEmpty {
        try count(name)
        waiting[position].name.append(name)
      }
      if let arguments, waiting[position].note(arguments: arguments) {
        try hold(arguments, at: position)
      }
    }
    advance()
  }

  /// Ends all blocks: nothing more comes. Calls that never got a name are dropped.
  mutating func finish() {
    closeOpen()
    waiting.removeAll { !$0.canOpen }
    while !waiting.isEmpty {
      openNext()
      closeOpen()
    }
  }

  private mutating func append(_ block: ContentBlock) throws(Overflow) {
    guard opened + waiting.count < limits.blocks else {
      throw .tooManyBlocks(limit: limits.blocks)
    }
    waiting.append(block)
    advance()
  }

  private mutating func hold(_ fragment: JSONNode, at position: Int) throws(Overflow) {
    try count(fragment)
    waiting[position].hold(fragment)
  }

  private mutating func count(_ text: JSONNode) throws(Overflow) {
    waitingBytes += text.rawContents.count
    guard waitingBytes <= limits.waitingBytes else {
      throw .tooMuchWaiting(limit: limits.waitingBytes)
    }
  }

  private mutating func advance() {
    while let next = waiting.first, next.canOpen, open?.isComplete ?? true {
      closeOpen()
      openNext()
    }
  }

  private mutating func openNext() {
    var block = waiting.removeFirst()
    if case .tool = block.kind { hasTools = true }
    let held = block.takeWaiting()
    waitingBytes -= held.bytes.count + block.id.bytes.count + block.name.bytes.count
    events.append(block.start(index: opened, for: expectations))
    opened += 1
    open = block
    if !held.isEmpty { emit(held.bytes) }
  }

  private mutating func closeOpen() {
    guard let block = open else { return }
    if case .tool(let number) = block.kind {
      closedCalls.insert(number)
      // Clients parse what they have collected, which an empty text is not fit for.
      if block.arguments.isBlank { emit("{}".utf8) }
    }
    events.append(
      MessagesStreamEvent(.contentBlockStop) { $0.field("index", opened - 1) })
    open = nil
  }

  private mutating func emit(_ fragment: some Collection<UInt8>) {
    guard let open else { return }
    events.append(open.delta(index: opened - 1, fragment))
  }
}
