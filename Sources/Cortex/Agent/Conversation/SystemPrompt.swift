/// The system message that starts every agent conversation.
struct SystemPrompt: Sendable {
  /// The operator's instructions, appended to the built-in ones.
  let custom: String
  /// Whether the model can still call tools.
  var hasTools = true

  func message(delimiters: Set<String>, date: String) -> AgentMessage {
    var parts = [
      "You answer questions, with tools that run on this server. Today is \(date), in UTC.",
      """
      Use tools for what you do not know for certain: what is behind an address, what happened \
      lately, what a page, a file or a thread says. Call several at once where none needs the result of \
      another. When one fails, read why and try another way; do not repeat the same call. Say which \
      addresses your answer rests on. Never make up what a tool could have said.
      """,
      UntrustedText.explanation(delimiters),
    ]
    if !hasTools {
      parts.append(
        "You have no more calls: answer now, with what you have, and say what is missing.")
    }
    if !custom.isEmpty { parts.append(custom) }
    return AgentMessage(role: "system", text: parts.joined(separator: "\n\n"))
  }
}
