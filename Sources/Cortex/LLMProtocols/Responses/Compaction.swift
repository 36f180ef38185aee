import Core
import JSON

/// Compacts a conversation on a provider that has no Responses API
/// (https://developers.openai.com/api/docs/guides/compaction).
///
/// The model writes a summary. The client gets it as one `compaction` item, and sends that item in
/// place of the history. The item contains the summary, so the gateway stores nothing.
enum Compaction {
  private static let instruction: JSONString = """
    Stop here and summarize this conversation. The summary will replace it, so include all that \
    is needed to continue: the user's requests and constraints, what was decided and done, exact \
    names, paths and values, and the remaining steps. Respond with the summary only, and call no \
    tools.
    """

  /// Turns a request into one for a summary of its messages.
  static func prepare(_ request: inout ModelRequest) {
    request.isCompaction = true
    request.messages.append([.text(instruction)], as: .user)
    // The tools stay, because providers need the definitions of those that the history calls.
    request.toolChoice = ModelRequest.ToolChoice.none
    request.webSearch = nil
    request.outputFormat = nil
  }

  /// Returns the item for the model's summary. Its `encrypted_content` is only encoded.
  ///
  /// - Throws: Status 502 if there is no whole summary, because the item would erase the history.
  static func item(for response: ModelResponse, id: String) throws(APIError) -> JSONValue {
    let summary = response.parts.filter { $0.kind == .text }.map(\.text.decoded).joined()
    guard !summary.allSatisfy(\.isWhitespace), !response.parts.contains(where: \.kind.isToolCall)
    else { throw .badGateway("The model wrote no summary of the conversation.") }
    guard response.stopReason == .endTurn else {
      throw .badGateway("The model's summary of the conversation was cut off.")
    }
    let content = ReasoningSignature(.text, Base64URL.encode(summary.utf8)).carried
    return [
      "id": .string("cmp_\(id)"), "type": "compaction", "encrypted_content": .string(content),
    ]
  }

  /// Returns the user message that stands for an item, or nil if the gateway did not create it.
  static func message(content: String?) -> String? {
    guard let carried = ReasoningSignature(carried: content ?? "", native: .encrypted),
      carried.kind == .text, let summary = Base64URL.decode(carried.value)
    else { return nil }
    return "The conversation so far was replaced by this summary. Continue from it.\n\n"
      + String(decoding: summary, as: UTF8.self)
  }

  /// Replaces the gateway's items in a forwarded request, because no provider can read them.
  static func expandItems(in request: inout RequestDraft) {
    guard request.api == .responses, let input = request.conversation,
      input.containsElement(where: { $0.member("type")?.isString("compaction") == true })
    else { return }
    request.editEachMessage { item in
      guard item["type"] == "compaction",
        let text = message(content: item["encrypted_content"]?.string)
      else { return }
      item = ["type": "message", "role": "user", "content": .string(text)]
    }
  }
}
