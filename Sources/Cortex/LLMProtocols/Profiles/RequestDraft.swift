import JSON

/// A request in any of the three APIs, and the changes to its top-level members.
///
/// A member is copied only when it is read, so a repair first inspects `nodes` to see if it applies.
struct RequestDraft {
  let root: JSONNode
  let api: ModelAPI
  let isTranslated: Bool
  /// A nil value removes the member.
  private var changes: [String: JSONValue?] = [:]

  init(_ root: JSONNode, api: ModelAPI, isTranslated: Bool) {
    self.root = root
    self.api = api
    self.isTranslated = isTranslated
  }

  /// A top-level member. It is nil if it is missing or null, or has duplicate keys.
  subscript(name: String) -> JSONValue? {
    get {
      changes[name] ?? root.nonNullMember(name).flatMap { try? JSONValue($0, keepsEscapes: true) }
    }
    set { if newValue != self[name] { changes[name] = .some(newValue) } }
  }

  var edits: JSONObjectEdits {
    var edits = JSONObjectEdits(root)
    for (name, value) in changes.sorted(by: { $0.key < $1.key }) {
      if let value { edits.set(name, to: value.encoded) } else { edits.remove(name) }
    }
    return edits
  }

  func isChanged(by quirk: Quirk) -> Bool {
    var repaired = self
    quirk.repair(&repaired)
    return repaired.changes != changes
  }

  /// The elements of a top-level list, before any changes.
  func nodes(_ name: String) -> [JSONNode] { root.member(name)?.elements ?? [] }

  // MARK: The conversation

  /// The messages or input items, before any changes.
  var messageNodes: [JSONNode] { nodes(conversationField) }

  /// The value that holds `messageNodes`.
  var conversation: JSONNode? { root.member(conversationField) }

  /// The role of each of `messageNodes`, or an empty string.
  var roles: [String] { messageNodes.map { $0.member("role")?.string ?? "" } }

  mutating func editMessages(_ edit: (inout [JSONValue]) -> Void) {
    guard let original = self[conversationField]?.array else { return }
    var messages = original
    edit(&messages)
    if messages != original { changes[conversationField] = .array(messages) }
  }

  mutating func editEachMessage(_ edit: (inout JSONValue) -> Void) {
    editMessages { messages in
      for index in messages.indices where messages[index].object != nil { edit(&messages[index]) }
    }
  }

  /// Whether a Responses request has only function tools, and only the items that go with them.
  var isBasicResponsesRequest: Bool {
    let basic = ["message", "reasoning", "function_call", "function_call_output"]
    return nodes("tools").allSatisfy { $0.member("type")?.string == "function" }
      && messageNodes.allSatisfy { basic.contains($0.member("type")?.string ?? "message") }
  }

  /// Whether a Messages request's only tool is the provider's web search.
  var isWebSearch: Bool {
    guard api == .messages, let tools = root.member("tools"), tools.elementCount == 1 else {
      return false
    }
    return tools.containsElement { $0.member("type")?.string?.hasPrefix("web_search_") == true }
  }

  private var conversationField: String { api == .responses ? "input" : "messages" }

  // MARK: The output token limit

  /// The output token limit. Setting it changes the fields that the request already has.
  var limit: Int? {
    get { api.limitFields.compactMap { self[$0]?.integer }.max() }
    set {
      for field in api.limitFields where self[field] != nil {
        self[field] = newValue.map { JSONValue($0) }
      }
      // The thinking budget is part of the limit, and must leave room for the response.
      guard let newValue, let budget = self["thinking"]?["budget_tokens"]?.integer,
        budget >= newValue
      else { return }
      self["thinking"]?["budget_tokens"] = JSONValue(max(newValue / 2, ThinkingBudget.minimum))
      if newValue <= ThinkingBudget.minimum { self["thinking"] = nil }
    }
  }

  /// Renames the limit of a Chat Completions request. If it has both fields, `new` stays.
  mutating func moveLimit(from old: String, to new: String) {
    guard api == .chat, let value = self[old] else { return }
    self[new] = self[new] ?? value
    self[old] = nil
  }

  // MARK: The reasoning effort

  var effort: String? {
    get { (api == .chat ? self["reasoning_effort"] : self[effortParent]?["effort"])?.string }
    set {
      guard newValue != effort else { return }
      let value = newValue.map(JSONValue.string)
      guard api != .chat else {
        self["reasoning_effort"] = value
        return
      }
      var parent = self[effortParent] ?? [:]
      parent["effort"] = value
      self[effortParent] = parent == [:] ? nil : parent
    }
  }

  private var effortParent: String { api == .responses ? "reasoning" : "output_config" }
}
