import JSON

/// Repairs the roles and contents of messages for strict chat templates.
enum ConversationRepair {
  private static let separator = "\n\n"

  static func renameDeveloperRole(in request: inout RequestDraft) {
    guard request.roles.contains("developer") else { return }
    request.editEachMessage { message in
      if message["role"] == "developer", isMessage(message) { message["role"] = "system" }
    }
  }

  /// Asks for the rest of an unfinished answer. A client of the provider's own API gets the provider's error.
  static func askToContinue(in request: inout RequestDraft) {
    guard request.isTranslated, request.roles.last == "assistant" else {
      return
    }
    let text: JSONValue =
      "Your last message was cut off. Write only its rest, from exactly where it ends, without repeating anything."
    request.editMessages {
      $0.append(["role": "user", "content": text])
    }
  }

  /// Joins the system messages at the start of a Chat Completions request.
  static func mergeLeadingSystemMessages(in request: inout RequestDraft) {
    let roles = request.conversation?.firstElements(2).map { $0.member("role")?.string }
    guard request.api == .chat, roles == ["system", "system"] else { return }
    request.editMessages { mergeLeading(&$0) }
  }

  /// Joins the leading system messages, and gives later ones the user's role. They stay in place,
  /// so the start of the prompt remains cached.
  static func keepOneSystemMessage(in request: inout RequestDraft) {
    guard request.roles.contains(where: { $0 == "system" || $0 == "developer" }) else { return }
    let api = request.api
    // Servers turn these into the first system message.
    var instructions = api == .responses ? request["instructions"]?.string : nil
    request.editMessages { messages in
      mergeLeading(&messages)
      if let text = instructions, let first = messages.first, isSystem(first) {
        instructions = text + separator + (Self.text(of: messages.removeFirst()) ?? "")
      }
      let keepsFirst =
        api != .messages && instructions == nil && messages.first.map(isSystem) == true
      demoteSystemMessages(&messages, from: keepsFirst ? 1 : 0, api)
    }
    if let instructions { request["instructions"] = .string(instructions) }
  }

  /// Moves the text of system messages into user messages.
  static func removeSystemRole(in request: inout RequestDraft) {
    let api = request.api
    request.editMessages { demoteSystemMessages(&$0, from: 0, api) }
  }

  /// Joins consecutive messages of the user, and of the assistant.
  static func alternateRoles(in request: inout RequestDraft) {
    let api = request.api
    request.editMessages { messages in
      messages = runs(of: messages) { previous, message in
        previous["role"] == message["role"] && previous["tool_calls"] == nil
          && (message["role"] == "user" || message["role"] == "assistant")
      }.map { merged($0, api) }
    }
  }

  static func addMessageTypes(in request: inout RequestDraft) {
    guard request.api == .responses,
      request.messageNodes.contains(where: {
        $0.member("role")?.string == "assistant" && $0.member("type") == nil
      })
    else { return }
    request.editEachMessage { message in
      if message["role"] == "assistant", message["type"] == nil { message["type"] = "message" }
    }
  }

  static func joinTextParts(in request: inout RequestDraft) {
    guard request.api == .chat else { return }
    request.editEachMessage { message in
      if let text = text(of: message) { message["content"] = .string(text) }
    }
  }

  /// Replaces tool call IDs, which another provider has issued, with nine digits of their hash.
  static func replaceCallIDs(in request: inout RequestDraft, where isRefused: (String) -> Bool) {
    guard request.api == .chat else { return }
    func replacing(_ field: String, in object: JSONValue) -> JSONValue {
      guard let id = object[field]?.string, isRefused(id) else { return object }
      var object = object
      object[field] = .string(id.shortHash(length: 9))
      return object
    }
    request.editEachMessage { message in
      message = replacing("tool_call_id", in: message)
      guard let calls = message["tool_calls"]?.array else { return }
      message["tool_calls"] = .array(calls.map { replacing("id", in: $0) })
    }
  }

  private static func mergeLeading(_ messages: inout [JSONValue]) {
    let leading = Array(messages.prefix { isSystem($0) && text(of: $0) != nil })
    guard !leading.isEmpty else { return }
    var first = merged(leading, .chat)
    first["role"] = "system"
    messages.replaceSubrange(..<leading.count, with: [first])
  }

  /// Turns the system messages from index `start` into user messages, and joins each with the user
  /// messages beside it.
  private static func demoteSystemMessages(
    _ messages: inout [JSONValue], from start: Int, _ api: ModelAPI
  ) {
    let later = runs(of: messages.dropFirst(start)) { previous, message in
      [previous, message].allSatisfy { isSystem($0) || $0["role"] == "user" }
    }
    messages =
      messages.prefix(start)
      + later.flatMap { run -> [JSONValue] in
        guard run.contains(where: isSystem) else { return run }
        return [["role": "user", "content": merged(run, api)["content"] ?? ""]]
      }
  }

  /// Groups each message with the one before it if `continues` says so.
  private static func runs(
    of messages: some Sequence<JSONValue>, where continues: (JSONValue, JSONValue) -> Bool
  ) -> [[JSONValue]] {
    var runs: [[JSONValue]] = []
    for message in messages {
      if let previous = runs.last?.last, continues(previous, message) {
        runs[runs.count - 1].append(message)
      } else {
        runs.append([message])
      }
    }
    return runs
  }

  /// Returns the last of the messages, with the content of all.
  private static func merged(_ messages: [JSONValue], _ api: ModelAPI) -> JSONValue {
    guard messages.count > 1, var result = messages.last else { return messages.last ?? .null }
    let texts = messages.compactMap(text)
    if texts.count == messages.count {
      result["content"] = .string(texts.filter { !$0.isEmpty }.joined(separator: separator))
      return result
    }
    let type: JSONValue = api == .responses ? "input_text" : "text"
    result["content"] = .array(
      messages.flatMap { message -> [JSONValue] in
        guard let text = message["content"]?.string else { return message["content"]?.array ?? [] }
        return [["type": type, "text": .string(text)]]
      })
    return result
  }

  /// Returns a message's content if it is only text, or missing.
  private static func text(of message: JSONValue) -> String? {
    switch message["content"] ?? .null {
    case .null: return ""
    case .string, .escapedString: return message["content"]?.string
    case .array(let parts):
      let texts = parts.compactMap { $0["text"]?.string }
      return texts.count == parts.count ? texts.joined(separator: separator) : nil
    default: return nil
    }
  }

  /// Other items of the Responses API have a role too.
  private static func isMessage(_ item: JSONValue) -> Bool {
    (item["type"] ?? "message") == "message"
  }

  private static func isSystem(_ item: JSONValue) -> Bool {
    isMessage(item) && (item["role"] == "system" || item["role"] == "developer")
  }
}
