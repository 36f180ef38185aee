import JSON

/// Fills in the members that a provider's Responses events lack. Complete events keep their bytes.
///
/// llama-server 9222 sends no indexes and no sequence numbers. The stream helpers of OpenAI's SDKs
/// need them to assemble the response.
package struct ResponsesStreamRepair: Sendable {
  /// Further items are not tracked, and longer IDs are compared by their start.
  private static let maximumItems = 4096
  private static let maximumIDBytes = 256

  private struct Item {
    let outputIndex: Int
    var contentIndex = -1
    var summaryIndex = -1
  }

  private var items: [Item] = []
  /// Positions in `items`, by `id` and by `call_id`.
  private var positions: [[UInt8]: Int] = [:]
  private var sequenceNumber = 0

  package init() {}

  /// Returns the event to send in place of `event`.
  package mutating func repair(_ event: ResponsesEvent) -> ResponsesEvent {
    guard event.type.hasPrefix("response.") else { return event }
    let root = event.root
    let number = event.sequenceNumber ?? sequenceNumber
    sequenceNumber = number + 1
    var edits = JSONObjectEdits(root)
    for (name, index) in indexes(of: event) + [("sequence_number", number)]
    where root.nonNullMember(name) == nil {
      edits.set(name, to: String(index).utf8)
    }
    if let (parent, name, value) = Self.emptyMember(of: event), let object = root.member(parent),
      object.isObject, object.nonNullMember(name) == nil
    {
      var inner = JSONObjectEdits(object)
      inner.set(name, to: value.encoded)
      if let bytes = try? inner.applied() { edits.set(parent, to: bytes) }
    }
    guard !edits.isEmpty, let data = try? edits.applied() else { return event }
    return (try? ResponsesEvent(parsing: data)) ?? event
  }

  /// Returns the indexes that locate an event in the response.
  private mutating func indexes(of event: ResponsesEvent) -> [(String, Int)] {
    let (root, type) = (event.root, event.type)
    let item = root.member("item")
    let ids = [root.member("item_id"), item?.member("id"), item?.member("call_id")]
      .compactMap { $0.map { Array($0.rawContents.prefix(Self.maximumIDBytes)) } }
      .filter { !$0.isEmpty }
    let known = ids.lazy.compactMap { [positions] in positions[$0] }.first
    let isNew = type == "response.output_item.added" || item != nil && !ids.isEmpty && known == nil
    if isNew, items.count < Self.maximumItems {
      for id in ids { positions[id] = items.count }
      items.append(Item(outputIndex: root.member("output_index")?.integer ?? items.count))
    }
    let belongsToItem = !ids.isEmpty || item != nil || type.hasSuffix(".delta")
    guard belongsToItem, let position = (isNew ? nil : known) ?? items.indices.last else {
      return []
    }
    if type == "response.content_part.added" { items[position].contentIndex += 1 }
    if type == "response.reasoning_summary_part.added" { items[position].summaryIndex += 1 }
    var indexes = [("output_index", items[position].outputIndex)]
    let subject = type.utf8.dropFirst("response.".utf8.count).prefix { $0 != UInt8(ascii: ".") }
    switch String(Substring(subject)) {
    case "content_part", "output_text", "refusal", "reasoning_text":
      indexes.append(("content_index", max(items[position].contentIndex, 0)))
    case "reasoning_summary_part", "reasoning_summary_text":
      indexes.append(("summary_index", max(items[position].summaryIndex, 0)))
    default: break
    }
    return indexes
  }

  /// The list or string to which clients append later events.
  private static func emptyMember(of event: ResponsesEvent) -> (
    parent: String, name: String, value: JSONValue
  )? {
    switch (event.type, event.root.member("item")?.member("type")?.string) {
    case ("response.created", _), ("response.in_progress", _): ("response", "output", [])
    case ("response.output_item.added", "message"): ("item", "content", [])
    case ("response.output_item.added", "function_call"): ("item", "arguments", "")
    default: nil
    }
  }
}
