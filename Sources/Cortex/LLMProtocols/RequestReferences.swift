package import JSON

/// What a request or a realtime event refers to at a provider, besides the model in its top-level
/// field `model`.
///
/// Parsers disagree about repeated fields and about the case of names, so every spelling counts.
package struct RequestReferences {
  private enum Meaning {
    case models
    case storedObject
    /// An ID that the provider may look up.
    case lookup
    /// The history, in which `model` only says who wrote a message.
    case history
    /// Tools, whose `model` counts even if a message of the history adds them.
    case tools
    /// The client defines its content, as with a JSON schema.
    case opaque
  }

  /// OpenRouter, LiteLLM and Anthropic take lists of fallback models.
  private static let meanings: [String: Meaning] = [
    "model": .models, "models": .models, "fallbacks": .models, "context_window_fallbacks": .models,
    "content_policy_fallbacks": .models, "deployment_id": .models, "engine": .models,
    "preset": .models, "lora_path": .models,
    "previous_response_id": .storedObject, "conversation": .storedObject, "prompt": .storedObject,
    "container": .storedObject, "container_id": .storedObject, "file_id": .storedObject,
    "file_ids": .storedObject, "vector_store_ids": .storedObject, "cached_content": .storedObject,
    "cachedcontent": .storedObject, "skill_id": .storedObject, "audio": .storedObject,
    "thread": .storedObject, "video_id": .storedObject, "tunnel_id": .storedObject,
    "comparison_response_id": .lookup, "approval_request_id": .lookup,
    "previous_message_id": .lookup,
    "messages": .history, "input": .history, "documents": .history, "tools": .tools,
    "definition": .tools,
    "parameters": .opaque, "input_schema": .opaque, "output_schema": .opaque, "schema": .opaque,
    "json_schema": .opaque, "guided_json": .opaque, "structured_outputs": .opaque,
    "input_examples": .opaque, "arguments": .opaque, "metadata": .opaque,
    "client_metadata": .opaque,
  ]

  /// The values that name further models, such as fallbacks or the model of a built-in tool.
  package private(set) var models: [JSONNode] = []
  /// The IDs of files, responses and other objects that the provider may have stored.
  package private(set) var ids: [ObjectID] = []

  /// A list of tools with `image_generation`, which runs a second model even if it names none.
  package private(set) var imageTool: JSONNode?

  /// Visits each value of the document once.
  package init(in root: JSONNode) { visit(root, isRoot: true, isInHistory: false) }

  /// Whether a field of a form, whose value is text, names a model or a stored object.
  package static func isReference(formField name: String) -> Bool {
    [.models, .storedObject].contains(meanings[name]) && name != "prompt" && name != "audio"
  }

  private mutating func visit(_ node: JSONNode, isRoot: Bool = false, isInHistory: Bool) {
    // Most of a long conversation is plain messages and text parts.
    if node.isObject, !node.containsMember(where: Self.mayRefer) { return }
    for element in node.elements { visit(element, isInHistory: isInHistory) }
    for (key, value) in node.members
    where !value.isNull && !(value.isArray && value.elementCount == 0) {
      let name = Self.folded(key)
      switch Self.meanings[name] {
      case .opaque: continue
      case .tools:
        if value.containsElement(where: Self.generatesImages) { imageTool = value }
        visit(value, isInHistory: false)
      case .models:
        let isElsewhere = name == "engine" && !isRoot
        if !isInHistory, !isElsewhere, !(isRoot && key == "model") { models.append(value) }
      // Anthropic's own skills are the same for everyone.
      case .storedObject where name == "skill_id" && node.member("type")?.string == "anthropic":
        continue
      case .storedObject where Self.isReference(value, named: name):
        for object in value.isArray ? value.elements : [value] {
          let named = Self.ids(of: object)
          ids += (named.isEmpty ? [object] : named).map { ObjectID($0, use: .reference) }
        }
        visit(value, isInHistory: isInHistory)
      case .lookup: ids.append(ObjectID(value, use: .lookup))
      case .history where isRoot:
        for item in value.isArray ? value.elements : [value] where name == "input" {
          ids += Self.ids(of: item).map { ObjectID($0, use: Self.use(ofIDIn: item)) }
        }
        visit(value, isInHistory: true)
      // These are the arguments of a tool call.
      case .history where isInHistory: continue
      default: visit(value, isInHistory: isInHistory)
      }
    }
  }

  private static func mayRefer(key: JSONNode, value: JSONNode) -> Bool {
    let isPlain =
      key.isString("role") || key.isString("content") || key.isString("type")
      || key.isString("text")
    return !isPlain || !value.isString
  }

  private static func isReference(_ value: JSONNode, named name: String) -> Bool {
    switch name {
    // Elsewhere than in the Responses API, a prompt is text or tokens.
    case "prompt": value.isObject
    case "container": value.isString || !ids(of: value).isEmpty
    case "audio": !ids(of: value).isEmpty
    // In a realtime event, these say whether a response joins the session's own conversation.
    case "conversation": !value.isString("auto") && !value.isString("none")
    case "thread": value.member("type")?.isString("create") != true
    default: true
    }
  }

  /// An item of a history is a reference if it has an ID in place of its content. The `type` of a
  /// reference is optional. SDKs also send reasoning back with only an ID that was never stored.
  private static func use(ofIDIn item: JSONNode) -> ObjectID.Use {
    if item.containsMember(where: { $0.isString("type") && $1.isString("item_reference") }) {
      return .reference
    }
    switch item.member("type")?.string {
    case nil: return item.nonNullMember("content") == nil ? .reference : .label
    case "image_generation_call": return item.nonNullMember("result") == nil ? .reference : .label
    case "reasoning":
      return item.member("encrypted_content")?.string?.isEmpty == false ? .label : .lookup
    default: return .label
    }
  }

  private static func generatesImages(_ tool: JSONNode) -> Bool {
    tool.containsMember { $0.isString("type") && $1.isString("image_generation") }
  }

  private static func ids(of object: JSONNode) -> [JSONNode] {
    object.members.filter { folded($0.key) == "id" && !$0.value.isNull }.map(\.value)
  }

  /// Go's parser folds case, so that even "ſ" matches "s".
  static func folded(_ key: String) -> String {
    key.utf8.allSatisfy { (0x5F...0x7A).contains($0) } ? key : key.uppercased().lowercased()
  }
}
