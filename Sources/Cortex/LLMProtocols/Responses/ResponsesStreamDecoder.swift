import JSON

/// Decodes a provider's Responses stream.
///
/// Content can arrive in deltas, in `.done` events, in the finished item and in the final response.
/// Servers leave out any of these, so the first form in which an item's content arrives is used.
struct ResponsesStreamDecoder: StreamDecoder {
  private typealias Kind = ResponsesProviderItem.Kind

  /// What is known about an output item.
  private struct Item {
    let kind: Kind
    /// Hashes of its IDs, which bounds their size.
    var ids: [Int] = []
    var outputIndex: Int?
    var callID = ""
    var name = ""
    /// The type of the events that deliver its content, once there is any.
    var source: String?
    var summaryIndex: Int?
    var isAdded = false
    var isSigned = false
    var isDone = false
  }

  /// The events with content, by their type without `.delta` or `.done`. `member` holds the content
  /// in the `.done` event.
  private static let contentEvents: [Substring: (item: Kind, part: PartKind?, member: String)] = [
    "response.output_text": (.message, .text, "text"),
    "response.refusal": (.message, .refusal, "refusal"),
    "response.reasoning": (.reasoning, .reasoning, "text"),
    "response.reasoning_text": (.reasoning, .reasoning, "text"),
    "response.reasoning_summary_text": (.reasoning, .reasoning, "text"),
    "response.function_call_arguments": (.call, nil, "arguments"),
  ]
  private static let maximumItems = 4096
  private static let maximumNameBytes = 4096

  private var items: [Item] = []
  private var queue = ResponsesPartQueue()
  private var hasRefusal = false

  mutating func decode(
    _ event: ServerSentEvent, into events: inout [ModelEvent]
  ) throws(StreamDecodingError) {
    if event.data.isEmpty { return }
    if event.data.starts(with: "[DONE]".utf8) {
      guard !items.isEmpty, items.allSatisfy(\.isDone) else { return }
      return try end(nil, status: nil, into: &events)
    }
    guard let parsed = try? ResponsesEvent(parsing: event.data) else { throw .malformed }
    let root = parsed.root
    if let error = parsed.error ?? ErrorObject(root) ?? parsed.response.flatMap(ErrorObject.init) {
      if let usage = parsed.usage { events.append(.usage(usage)) }
      throw .provider(error)
    }
    switch parsed.type.isEmpty ? event.name : parsed.type {
    case "response.completed": return try end(parsed.response, status: nil, into: &events)
    case "response.incomplete": return try end(parsed.response, status: "incomplete", into: &events)
    case "response.failed", "response.cancelled", "error":
      return try end(parsed.response, status: "failed", into: &events)
    case "response.output_item.added": try itemAdded(root)
    case "response.output_item.done": try itemDone(root)
    case let type: try addContent(root, type: type)
    }
    try queue.drain(into: &events)
  }

  /// A response is only complete with its last event.
  mutating func finish(into events: inout [ModelEvent]) {}

  // MARK: Events

  private mutating func itemAdded(_ event: JSONNode) throws(StreamDecodingError) {
    guard let item = event.member("item").flatMap(ResponsesProviderItem.init) else { return }
    let outputIndex = event.member("output_index")?.integer
    // Some servers give all calls the same ID, so an item that was added is never reused.
    let known = find(item.kind, ids: item.ids).flatMap { items[$0].isAdded ? nil : $0 }
    let index = if let known { known } else { try addItem(item.kind) }
    items[index].ids = item.ids.map(\.hashValue)
    items[index].outputIndex = outputIndex
    items[index].isAdded = true
    try identify(index, as: item)
  }

  private mutating func itemDone(_ event: JSONNode) throws(StreamDecodingError) {
    guard let item = event.member("item").flatMap(ResponsesProviderItem.init) else { return }
    let index = try resolve(item.kind, ids: item.ids, event: event)
    try complete(index, with: item)
  }

  private mutating func addContent(_ event: JSONNode, type: String) throws(StreamDecodingError) {
    let isDelta = type.hasSuffix(".delta")
    guard isDelta || type.hasSuffix(".done"),
      let content = Self.contentEvents[type.dropLast(isDelta ? ".delta".count : ".done".count)]
    else { return }
    var text = RawText(stringOrObject: event.member(isDelta ? "delta" : content.member))
    guard !text.isEmpty else { return }
    let id = event.member("item_id")?.string ?? ""
    let index = try resolve(content.item, ids: id.isEmpty ? [] : [id], event: event)
    if let source = items[index].source {
      // Only a message has two kinds of content: text and refusals.
      let isOtherDelta = content.item == .message && isDelta && source.hasSuffix(".delta")
      guard source == type || isOtherDelta, isDelta || content.item != .call else { return }
    }
    items[index].source = type
    if let summaryIndex = event.member("summary_index")?.integer {
      if summaryIndex != items[index].summaryIndex ?? summaryIndex {
        var separated = RawText("\n\n")
        separated.append(text)
        text = separated
      }
      items[index].summaryIndex = summaryIndex
    }
    if let kind = content.part {
      if kind == .refusal { hasRefusal = true }
      queue.append(.init(kind: kind, text: text), item: index)
    } else {
      queue.appendArguments(text, item: index)
    }
  }

  private mutating func end(
    _ response: JSONNode?, status: String?, into events: inout [ModelEvent]
  ) throws(StreamDecodingError) {
    if let usage = response.flatMap({ TokenUsage.find(in: $0) }) { events.append(.usage(usage)) }
    let output = response?.member("output")?.elements.compactMap(ResponsesProviderItem.init) ?? []
    let hasCalls = items.contains { $0.kind == .call } || output.contains { $0.kind == .call }
    if output.flatMap(\.parts).contains(where: { $0.kind == .refusal }) { hasRefusal = true }
    let reason = StopReason(
      response: response, status: status, hasCalls: hasCalls, hasRefusal: hasRefusal)
    guard let reason else {
      throw .provider(APIError.badGateway("The provider did not complete its response.").error)
    }
    guard output.count <= Self.maximumItems else { throw Self.tooManyItems }
    // vLLM gives the items new IDs in the final response. Those are matched in order.
    let matches = output.map { find($0.kind, ids: $0.ids) }
    let matched = Set(matches)
    var unmatched = items.indices.filter { !matched.contains($0) }
    for (item, match) in zip(output, matches) {
      let next = match == nil ? unmatched.firstIndex { items[$0].kind == item.kind } : nil
      let known = match ?? next.map { unmatched.remove(at: $0) }
      let index = if let known { known } else { try addItem(item.kind) }
      try complete(index, with: item)
      try queue.drain(into: &events)
    }
    for index in items.indices { close(index) }
    try queue.drain(into: &events)
    events.append(.stop(reason))
  }

  // MARK: Items

  private static let tooManyItems = StreamDecodingError.overflow(
    "more than \(maximumItems) output items")

  private func find(_ kind: Kind, ids: [String]) -> Int? {
    for id in ids.map(\.hashValue) {
      if let index = items.lastIndex(where: { $0.kind == kind && $0.ids.contains(id) }) {
        return index
      }
    }
    return nil
  }

  /// Returns the item that an event refers to, and adds it if it is new.
  private mutating func resolve(
    _ kind: Kind, ids: [String], event: JSONNode
  ) throws(StreamDecodingError) -> Int {
    if let index = find(kind, ids: ids) { return index }
    let outputIndex = event.member("output_index")?.integer
    let open = items.lastIndex { item in
      guard item.kind == kind, !item.isDone else { return false }
      if let outputIndex, let known = item.outputIndex { return known == outputIndex }
      return kind != .call || ids.isEmpty || item.ids.isEmpty
    }
    if let open { return open }
    let index = try addItem(kind)
    items[index].ids = ids.map(\.hashValue)
    items[index].outputIndex = outputIndex
    return index
  }

  private mutating func addItem(_ kind: Kind) throws(StreamDecodingError) -> Int {
    guard items.count < Self.maximumItems else { throw Self.tooManyItems }
    items.append(Item(kind: kind))
    if kind == .call { queue.addCall(item: items.count - 1) }
    return items.count - 1
  }

  /// Records the name and ID of a call, which starts once both are known.
  private mutating func identify(
    _ index: Int, as item: ResponsesProviderItem
  ) throws(StreamDecodingError) {
    guard item.kind == .call else { return }
    guard item.name.utf8.count + item.callID.utf8.count <= Self.maximumNameBytes else {
      throw .overflow("a tool name and call ID of more than \(Self.maximumNameBytes) bytes")
    }
    if items[index].name.isEmpty { items[index].name = item.name }
    if items[index].callID.isEmpty { items[index].callID = item.callID }
    if !items[index].callID.isEmpty { startCall(index) }
  }

  private mutating func startCall(_ index: Int) {
    guard !items[index].name.isEmpty else { return }
    queue.identifyCall(item: index, id: items[index].callID, name: items[index].name)
  }

  /// Adds whatever a finished item has that no earlier event delivered.
  private mutating func complete(
    _ index: Int, with item: ResponsesProviderItem
  ) throws(StreamDecodingError) {
    try identify(index, as: item)
    let needsText = items[index].source == nil
    for var part in item.parts {
      if !needsText { part.text = RawText() }
      if items[index].isSigned { part.signature = nil }
      if !part.text.isEmpty { items[index].source = "item" }
      if part.signature != nil { items[index].isSigned = true }
      if part.kind == .refusal { hasRefusal = true }
      if item.kind == .call {
        queue.appendArguments(part.text, item: index)
      } else if !part.text.isEmpty || part.signature != nil {
        queue.append(part, item: index)
      }
    }
    items[index].isDone = true
    // The final response may still have a call's arguments.
    if item.kind != .call || items[index].source != nil { close(index) }
  }

  private mutating func close(_ index: Int) {
    startCall(index)
    queue.close(item: index)
  }
}
