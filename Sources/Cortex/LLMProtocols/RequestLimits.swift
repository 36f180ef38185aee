package import JSON

/// The limits for parsing a client's API request. The defaults allow all that LLM providers accept.
package struct RequestLimits: Sendable {
  package var json: JSONDocument.Limits
  package var messages: Int
  package var tools: Int
  /// The maximum of `n`.
  package var choices: Int

  package init(
    json: JSONDocument.Limits = .init(bytes: 32 << 20, depth: 128, values: 1 << 20),
    messages: Int = 1 << 15, tools: Int = 1024, choices: Int = 128
  ) {
    self.json = json
    self.messages = messages
    self.tools = tools
    self.choices = choices
  }
}
