import JSON
import LLMProtocols

/// What `cortex-api chat` shows or does in response to a server-sent event or comment.
enum ChatEvent: Hashable {
  case text(String)
  case progress(String)
  /// Explains why the response ends early.
  case note(String)
  case failure(ChatError)
  case end

  private static let maximumProgressLength = 500
  private static let limits = JSONDocument.Limits(bytes: 16 << 20)

  /// Appends the events for a stream element. Keep-alives and `retry` fields produce none.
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
      return events.append(.failure(ChatError(.interrupted, "The response is malformed.")))
    }
    if let error = ErrorObject(root) {
      return events.append(
        .failure(ChatError(.interrupted, "The response was interrupted: \(error.message)")))
    }
    for choice in root.member("choices")?.elements ?? [] {
      let delta = choice.member("delta")
      for name in ["content", "refusal"] {
        if let text = delta?.member(name)?.string, !text.isEmpty { events.append(.text(text)) }
      }
      switch choice.member("finish_reason")?.string {
      case "length": events.append(.note("The response was truncated at the output token limit."))
      case "content_filter": events.append(.note("The response was truncated by a content filter."))
      case "tool_calls": events.append(.note("The model called a tool, but this client has none."))
      default: break
      }
    }
  }
}
