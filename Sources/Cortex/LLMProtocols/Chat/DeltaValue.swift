import JSON

/// A JSON value assembled from the deltas (fragments) of a chat completions stream.
///
/// It merges as OpenAI's SDKs do. Strings are concatenated and objects merge by member. Array
/// elements with an `index` merge by it, and others are appended. The same rules preserve provider
/// extensions such as reasoning, signatures and annotations.
enum DeltaValue: Sendable {
  case null
  case text(RawText)
  /// The original text of a number or Boolean.
  case scalar([UInt8])
  case object([(key: String, value: DeltaValue)])
  case list([DeltaValue])

  /// For these members the first value wins, because some providers repeat them in every delta.
  private static let identifierKeys: Set<String> = [
    "id", "type", "role", "name", "object", "format",
  ]

  mutating func merge(
    _ delta: JSONNode, key: String = "", limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    if delta.isNull { return }
    // Move the value out, so that mutating it does not trigger copy-on-write.
    var value = self
    self = .null
    defer { self = value }
    if delta.isObject {
      try value.merge(members: delta.members, limits: limits)
    } else if delta.isArray {
      try value.mergeList(delta, key, limits)
    } else if delta.isString {
      value.mergeText(delta, key)
    } else {
      value = .scalar(Array(delta.rawBytes))
    }
  }

  private mutating func mergeText(_ delta: JSONNode, _ key: String) {
    guard case .text(var text) = self else {
      self = .text(RawText(delta))
      return
    }
    if Self.identifierKeys.contains(key), !text.isEmpty { return }
    self = .null
    text.append(delta)
    self = .text(text)
  }

  mutating func merge(
    members delta: [(key: String, value: JSONNode)], limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    var members: [(key: String, value: DeltaValue)] = []
    if case .object(let old) = self { members = old }
    self = .null
    for (key, value) in delta {
      let index = members.firstIndex { $0.key == key } ?? members.endIndex
      if index == members.endIndex {
        guard index < limits.members else { throw .tooManyMembers(limit: limits.members) }
        members.append((key, .null))
      }
      try members[index].value.merge(value, key: key, limits: limits)
    }
    self = .object(members)
  }

  private mutating func mergeList(
    _ delta: JSONNode, _ key: String, _ limits: CompletionAccumulator.Limits
  ) throws(AccumulationError) {
    var elements: [DeltaValue] = []
    if case .list(let old) = self { elements = old }
    self = .null
    for element in delta.elements {
      guard let targetIndex = Self.mergeIndex(for: element, in: elements, key: key) else {
        // Logprobs have one element per token. The byte limit bounds their number.
        var value = DeltaValue.null
        try value.merge(element, limits: limits)
        elements.append(value)
        continue
      }
      guard targetIndex < limits.toolCalls else { throw .tooManyToolCalls(limit: limits.toolCalls) }
      while elements.count <= targetIndex { elements.append(.null) }
      try elements[targetIndex].merge(element, limits: limits)
    }
    self = .list(elements)
  }

  /// Returns the index of the element to merge a delta into, or nil to append it.
  private static func mergeIndex(
    for delta: JSONNode, in elements: [DeltaValue], key: String
  ) -> Int? {
    let index = delta.nonNullMember("index")?.integer
    if key == "reasoning_details" {
      // OpenRouter gives a summary and the encrypted reasoning the same index.
      let type = delta.member("type")?.string
      guard let last = elements.last, index != nil, type != "reasoning.encrypted" else {
        return nil
      }
      let continues =
        last["index"]?.integer == index && (type == nil || last["type"]?.text?.decoded == type)
      return continues ? elements.count - 1 : nil
    }
    return index.map { $0 < 0 ? .max : $0 }
  }
}

extension DeltaValue {
  var text: RawText? {
    if case .text(let text) = self { text } else { nil }
  }

  var integer: Int? {
    if case .scalar(let bytes) = self { Int(String(decoding: bytes, as: UTF8.self)) } else { nil }
  }

  subscript(key: String) -> DeltaValue? {
    guard case .object(let members) = self else { return nil }
    return members.first { $0.key == key }?.value
  }

  func write(to writer: inout JSONWriter) {
    switch self {
    case .null: writer.null()
    case .text(let text): writer.rawText(text)
    case .scalar(let bytes): writer.raw(bytes)
    case .object(let members):
      writer.object { object in
        for (key, value) in members {
          object.key(key)
          value.write(to: &object)
        }
      }
    case .list(let elements):
      writer.beginArray()
      for element in elements { element.write(to: &writer) }
      writer.endArray()
    }
  }
}
