import JSON

/// Emits the parts of a Chat Completions stream one at a time, even if the provider interleaves the
/// deltas of several tool calls.
///
/// One part is open and forwards its deltas at once; later parts are buffered. The open part ends
/// when another is ready and it is complete: text always is, and a tool call is once its arguments
/// form a JSON object. Sequential calls are thus not delayed, and interleaved calls keep their order.
struct PartQueue: Sendable {
  /// Bounds the queue's memory.
  struct Limits: Sendable {
    /// The number of parts in a response.
    var parts = 1024
    /// The size of the buffered fragments and extension fields.
    var waitingBytes = 4 << 20
  }

  private struct Part {
    /// A tool call's ID and name are filled in as they arrive.
    var kind: PartKind
    /// The number of a tool call.
    var call: Int?
    var buffered = RawText()
    var arguments = JSONObjectScanner()

    var isComplete: Bool { call == nil || arguments.isComplete }

    var canOpen: Bool {
      if case .toolCall(_, let name) = kind { !name.isEmpty } else { true }
    }
  }

  /// By call ID, the extension fields of the calls for which some arrived after they had opened.
  private(set) var lateExtensions = JSONObject()
  private let limits: Limits
  private var events: [ModelEvent] = []
  private var open: Part?
  private var queued: [Part] = []
  private var partCount = 0
  private var waitingBytes = 0
  /// The IDs of the calls that have opened, by number.
  private var openedCalls: [Int: ToolCallID] = [:]

  init(limits: Limits) { self.limits = limits }

  var hasToolCalls: Bool { !openedCalls.isEmpty }

  /// Returns and clears the pending events.
  mutating func takeEvents() -> [ModelEvent] { exchange(&events, with: []) }

  /// Adds a fragment of text, refusal or reasoning.
  mutating func add(_ fragment: RawText, to kind: PartKind) throws(StreamDecodingError) {
    guard !fragment.isEmpty else { return }
    if (queued.last ?? open)?.kind != kind {
      try append(Part(kind: kind))
      advance()
    }
    if queued.isEmpty {
      events.append(.delta(fragment))
    } else {
      try buffer(fragment, at: queued.count - 1)
    }
  }

  /// Adds a delta of the tool call with the given number.
  mutating func add(call delta: JSONNode, number: Int) throws(StreamDecodingError) {
    let fragment = Self.arguments(of: delta)
    if var id = openedCalls[number] {
      if try addExtensions(of: delta, to: &id) {
        openedCalls[number] = id
        lateExtensions[id.value] = .object(id.extensions)
      }
      // Only whitespace can follow the arguments of a call that has ended.
      if open?.call == number, open?.arguments.scan(fragment) == true {
        events.append(.delta(fragment))
      }
    } else {
      if !queued.contains(where: { $0.call == number }) {
        // Some servers put an empty call into chunks of text.
        let names = [delta.member("id"), delta.member("function")?.member("name")]
        if fragment.isEmpty, names.allSatisfy({ $0?.string == "" }) { return }
        try append(Part(kind: .toolCall(id: ToolCallID(""), name: ""), call: number))
      }
      let position = queued.firstIndex { $0.call == number } ?? queued.count - 1
      try identify(at: position, with: delta)
      if queued[position].arguments.scan(fragment) { try buffer(fragment, at: position) }
    }
    advance()
  }

  /// Flushes and ends all parts. Tool calls that never received a name are dropped.
  mutating func finish() {
    endOpenPart()
    queued.removeAll { !$0.canOpen }
    while !queued.isEmpty {
      openNextPart()
      endOpenPart()
    }
  }

  /// Counts data against the limit of buffered bytes.
  mutating func countBuffered(bytes: Int) throws(StreamDecodingError) {
    waitingBytes += bytes
    guard waitingBytes <= limits.waitingBytes else {
      throw .overflow("more than \(limits.waitingBytes) bytes would have to be buffered")
    }
  }

  static func arguments(of call: JSONNode) -> RawText {
    RawText(stringOrObject: call.member("function")?.member("arguments"))
  }

  /// The first ID and name win, because some providers repeat them in every delta.
  private mutating func identify(at position: Int, with delta: JSONNode) throws(StreamDecodingError)
  {
    guard case .toolCall(var id, var name) = queued[position].kind else { return }
    let known = id.value.utf8.count + name.utf8.count
    if id.value.isEmpty { id.value = delta.member("id")?.string ?? "" }
    if name.isEmpty { name = delta.member("function")?.member("name")?.string ?? "" }
    try addExtensions(of: delta, to: &id)
    try countBuffered(bytes: id.value.utf8.count + name.utf8.count - known)
    queued[position].kind = .toolCall(id: id, name: name)
  }

  /// Returns whether the delta changed the call's extension fields.
  @discardableResult
  private mutating func addExtensions(
    of delta: JSONNode, to id: inout ToolCallID
  ) throws(StreamDecodingError) -> Bool {
    let known = id.extensions
    ChatExtensions.merge(call: delta, into: &id.extensions)
    guard id.extensions != known else { return false }
    try countBuffered(bytes: JSONValue.object(id.extensions).encoded.count)
    return true
  }

  private mutating func append(_ part: Part) throws(StreamDecodingError) {
    guard partCount < limits.parts else {
      throw .overflow("it has more than \(limits.parts) parts")
    }
    partCount += 1
    queued.append(part)
  }

  private mutating func buffer(_ fragment: RawText, at position: Int) throws(StreamDecodingError) {
    try countBuffered(bytes: fragment.bytes.count)
    queued[position].buffered.append(fragment)
  }

  private mutating func advance() {
    while let next = queued.first, next.canOpen, open?.isComplete ?? true {
      endOpenPart()
      openNextPart()
    }
  }

  private mutating func openNextPart() {
    var part = queued.removeFirst()
    // Late extension fields refer to their call by its ID.
    part.kind.ensureID()
    if let number = part.call, case .toolCall(let id, _) = part.kind { openedCalls[number] = id }
    events.append(.partStart(part.kind))
    if !part.buffered.isEmpty { events.append(.delta(part.buffered)) }
    waitingBytes -= part.buffered.bytes.count
    part.buffered = RawText()
    open = part
  }

  private mutating func endOpenPart() {
    if open.take() != nil { events.append(.partEnd(nil)) }
  }
}

extension JSONObjectScanner {
  /// Scans a fragment and returns whether to forward it. Clients parse the accumulated text after
  /// each delta, and Anthropic's Python SDK fails on whitespace alone.
  fileprivate mutating func scan(_ fragment: RawText) -> Bool {
    add(fragment.decoded.utf8)
    return !fragment.isEmpty && !isBlank
  }
}
