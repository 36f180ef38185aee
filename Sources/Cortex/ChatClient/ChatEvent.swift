import JSON
import LLMProtocols

/// What one element of an answer is to a reader.
enum ChatEvent: Hashable {
  case text(String)
  /// What the agent does.
  case progress(String)
  /// The answer ends early, and why.
  case note(String)
  case failure(ChatError)
  /// The answer is whole.
  case end

  /// Of comments, as much is shown.
  private static let maximumProgressLength = 500
  private static let limits = JSONDocument.Limits(bytes: 16 << 20)

  /// Adds what an element means, in order; nothing if it is not for readers.
  static func read(_ element: ServerSentElement, into events: inout [ChatEvent]) {
    switch element {
    case .event(let event): read(event, into: &events)
    case .comment(let bytes):
      let text = String(decoding: bytes.drop { $0 == UInt8(ascii: " ") }, as: UTF8.self)
      if !text.isEmpty, text != "keep-alive" {
        events.append(.progress(String(text.prefix(maximumProgressLength))))
      }
    case .retry: break
    }
  }

  private static func read(_ event: ServerSentEvent, into events: inout [ChatEvent]) {
    if event.data == Array("[DONE]".utf8) { return events.append(.end) }
    guard let root = try? JSONDocument(parsing: event.data, limits: limits).root, root.isObject
    else {
      return events.append(.failure(ChatError(.interrupted, "The answer cannot be read.")))
    }
    if let error = ErrorObject(root) {
      return events.append(
        .failure(ChatError(.interrupted, "The answer broke off: \(error.message)")))
    }
    for choice in root.member("choices")?.elements ?? [] {
      let delta = choice.member("delta")
      for name in ["content", "refusal"] {
        if let text = delta?.member(name)?.string, !text.isEmpty { events.append(.text(text)) }
      }
      switch choice.member("finish_reason")?.string {
      case "length": events.append(.note("The answer is cut: the model may write no more."))
      case "content_filter": events.append(.note("The answer is cut by a filter."))
      case "tool_calls": events.append(.note("The model wants a tool, and there is none here."))
      default: break
      }
    }
  }
}
