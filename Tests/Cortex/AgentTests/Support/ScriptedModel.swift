import Agent
import JSON
import LLMProtocols
import Synchronization

/// A model that returns scripted responses in order and records its requests.
final class ScriptedModel: AgentModel {
  enum Line: Sendable {
    case text(String)
    case call(String, String, id: String)
    case fails(APIError)
    /// The client disconnects before the response starts.
    case disconnects
    /// The response ends at the output token limit.
    case truncated
  }

  private let sequences: Mutex<[[Line]]>
  private let bodies = Mutex<[JSONValue]>([])

  init(_ rounds: [[Line]]) { sequences = Mutex(rounds) }

  /// The bodies of all requests.
  var requests: [JSONValue] { bodies.withLock { $0 } }

  func send(_ body: [UInt8]) async throws -> Response {
    let value = try JSONValue(parsing: body)
    bodies.withLock { $0.append(value) }
    let round = sequences.withLock { $0.isEmpty ? [.text("(no more)")] : $0.removeFirst() }
    if case .fails(let error)? = round.first { throw error }
    if case .disconnects? = round.first { throw CancellationError() }
    return Response(chunks: Self.chunks(round))
  }

  struct Response: AgentModelResponse {
    var chunks: [String]

    mutating func next() async throws -> ChatCompletionChunk? {
      guard !chunks.isEmpty else { return nil }
      return ChatCompletionChunk(
        try JSONDocument(parsing: Array(chunks.removeFirst().utf8)).root)
    }
  }

  private static func chunks(_ sequences: [Line]) -> [String] {
    var deltas = [#"{"role":"assistant","content":""}"#]
    var calls = 0
    for sequence in sequences {
      switch sequence {
      case .text(let text):
        for word in text.split(separator: " ", omittingEmptySubsequences: false) {
          deltas.append(JSONText.object(["content": .string("\(word) ")]))
        }
      case .call(let name, let arguments, let id):
        // In two pieces, as providers send them.
        let half = arguments.index(arguments.startIndex, offsetBy: arguments.count / 2)
        deltas.append(
          JSONText.object([
            "tool_calls": [
              [
                "index": .number("\(calls)"), "id": .string(id), "type": "function",
                "function": [
                  "name": .string(name), "arguments": .string(String(arguments[..<half])),
                ],
              ]
            ]
          ]))
        deltas.append(
          JSONText.object([
            "tool_calls": [
              [
                "index": .number("\(calls)"),
                "function": ["arguments": .string(String(arguments[half...]))],
              ]
            ]
          ]))
        calls += 1
      case .fails, .disconnects, .truncated: break
      }
    }
    var chunks = deltas.map {
      #"{"id":"x","model":"m","choices":[{"index":0,"delta":\#($0),"finish_reason":null}]}"#
    }
    let isCutOff = sequences.contains { if case .truncated = $0 { true } else { false } }
    let reason = isCutOff ? "length" : calls > 0 ? "tool_calls" : "stop"
    chunks.append(
      #"{"id":"x","model":"m","choices":[{"index":0,"delta":{},"finish_reason":"\#(reason)"}]}"#)
    chunks.append(
      #"{"id":"x","choices":[],"usage":{"prompt_tokens":10,"completion_tokens":5,"total_tokens":15}}"#
    )
    return chunks
  }
}

enum JSONText {
  static func object(_ value: JSONValue) -> String {
    String(decoding: value.encoded, as: UTF8.self)
  }
}
