import LocalServers
import NIOCore
import NIOPosix
import ServiceKit
import Synchronization
import TestSupport
import Testing

@testable import ChatClient

@Suite struct ChatTests {
  /// Records the output.
  private struct RecordingOutput: ChatOutput {
    var text = ""
    var progress: [String] = []
    var notes: [String] = []
    var isFinished = false

    mutating func write(_ text: String) throws(ChatError) { self.text += text }
    mutating func progress(_ text: String) { progress.append(text) }
    mutating func note(_ text: String) { notes.append(text) }
    mutating func finish() { isFinished = true }
  }

  /// The requests that the server received, in order.
  private final class Requests: Sendable {
    private let all = Mutex<[(head: String, body: String)]>([])
    var heads: [String] { all.withLock { $0.map(\.head) } }
    var bodies: [String] { all.withLock { $0.map(\.body) } }

    /// Reads a request and returns its index.
    func read(_ peer: ScriptedConnection) async throws -> Int {
      let head = try await peer.readHead()
      let length = ScriptedConnection.header("Content-Length", of: head).flatMap { Int($0) } ?? 0
      let body = String(buffer: try await peer.readBytes(length))
      return all.withLock { all in
        all.append((head, body))
        return all.count - 1
      }
    }
  }

  private static let stream =
    "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream; charset=utf-8\r\n"
    + "Transfer-Encoding: chunked\r\n\r\n"

  private static func chunk(_ text: String) -> String {
    "\(String(text.utf8.count, radix: 16))\r\n\(text)\r\n"
  }

  private static func event(_ text: String, id: String? = nil) -> String {
    let id = id.map { "id: \($0)\n" } ?? ""
    return chunk("\(id)data: {\"choices\":[{\"delta\":{\"content\":\"\(text)\"}}]}\n\n")
  }

  private static let end = chunk("data: [DONE]\n\n") + "0\r\n\r\n"

  /// Runs a chat against a server that handles each request with `script`.
  private func ask(
    _ settings: (inout ChatConfiguration) -> Void = { _ in },
    script: @escaping @Sendable (ScriptedConnection, Int) async throws -> Void
  ) async throws -> (seen: RecordingOutput, failure: ChatError?, requests: Requests) {
    var configuration = ChatConfiguration(url: "")
    configuration.timeouts.initialBackoff = .milliseconds(1)
    settings(&configuration)
    let requests = Requests()
    let (prepared, path) = (configuration, configuration.url)
    return try await withDeadline(.seconds(60), "the chat ends") {
      try await withScriptedServer { peer in
        try await script(peer, try await requests.read(peer))
      } _: { port in
        var configuration = prepared
        configuration.url = "http://127.0.0.1:\(port)\(path)"
        var chat = try Chat(
          configuration, question: "Why?", eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
          random: { 0 })
        var seen = RecordingOutput()
        do {
          try await chat.run(&seen)
          return (seen, nil, requests)
        } catch let failure as ChatError {
          return (seen, failure, requests)
        }
      }
    }
  }

  @Test func streamsTheResponse() async throws {
    let (seen, failure, requests) = try await ask {
      $0.usesAgent = true
      $0.model = "m"
      $0.system = "Be brief."
      $0.key = Secret("sk-1")
    } script: { peer, _ in
      try await peer.write(
        Self.stream + Self.chunk(": keep-alive\n\n: looking it up\n\n") + Self.event("Be")
          + Self.event("cause.") + Self.end)
    }
    #expect(failure == nil)
    #expect(seen.text == "Because.")
    #expect(seen.progress == ["looking it up"])
    #expect(seen.isFinished)
    let head = try #require(requests.heads.first)
    #expect(head.hasPrefix("POST /v1/chat/completions HTTP/1.1\r\n"))
    #expect(ScriptedConnection.header("Authorization", of: head) == "Bearer sk-1")
    #expect(ScriptedConnection.header("Cortex-Mode", of: head) == "true")
    #expect(ScriptedConnection.header("Last-Event-ID", of: head) == nil)
    #expect(
      requests.bodies == [
        #"{"model":"m","stream":true,"messages":[{"role":"system","content":"Be brief."},"#
          + #"{"role":"user","content":"Why?"}]}"#
      ])
  }

  @Test func acceptsABaseURLEndingInV1() async throws {
    let (_, failure, requests) = try await ask {
      $0.url = "/x/v1/"
    } script: { peer, _ in
      try await peer.write(Self.stream + Self.end)
    }
    #expect(failure == nil)
    #expect(requests.heads.first?.hasPrefix("POST /x/v1/chat/completions ") == true)
  }

  @Test func resumesAnInterruptedResponse() async throws {
    let (seen, failure, requests) = try await ask { _ in
    } script: { peer, number in
      switch number {
      case 0:
        // The second event is incomplete.
        try await peer.write(
          Self.stream + Self.event("one ", id: "e1") + Self.chunk("id: e2\ndata: {\"choi"))
      case 1:
        // A clean close without `[DONE]` still counts as an interruption.
        try await peer.write(Self.stream + Self.event("two ", id: "e2") + "0\r\n\r\n")
      case 2: try await peer.write("HTTP/1.1 502 Bad\r\nContent-Length: 0\r\n\r\n")
      default: try await peer.write(Self.stream + Self.event("three", id: "e3") + Self.end)
      }
    }
    #expect(failure == nil)
    #expect(seen.text == "one two three")
    #expect(
      requests.heads.map { ScriptedConnection.header("Last-Event-ID", of: $0) } == [
        nil, "e1", "e2", "e2",
      ])
    #expect(Set(requests.bodies).count == 1)
  }

  @Test func limitsRetries() async throws {
    let (seen, failure, requests) = try await ask {
      $0.timeouts.retries = 3
    } script: { peer, number in
      if number == 0 { try await peer.write(Self.stream + Self.event("one", id: "e1")) }
    }
    #expect(failure?.kind == .interrupted)
    #expect(seen.text == "one" && seen.isFinished)
    #expect(requests.heads.count == 4)
  }

  @Test func doesNotRetryWithoutAnEventID() async throws {
    let (seen, failure, requests) = try await ask { _ in
    } script: { peer, _ in
      try await peer.write(Self.stream + Self.event("one"))
    }
    #expect(failure?.kind == .interrupted)
    #expect(seen.text == "one")
    #expect(requests.heads.count == 1)
    let early = try await ask { _ in
    } script: { _, _ in
    }
    #expect(early.failure?.kind == .failed)
    #expect(early.requests.heads.count == 1)
  }

  @Test func reportsAnExpiredStream() async throws {
    let (_, failure, requests) = try await ask { _ in
    } script: { peer, number in
      guard number > 0 else {
        return try await peer.write(Self.stream + Self.event("one", id: "e1"))
      }
      let body = #"{"error":{"message":"Expired.","type":"invalid_request_error"}}"#
      try await peer.write(
        "HTTP/1.1 410 Gone\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)")
    }
    #expect(failure?.kind == .interrupted)
    #expect(failure?.description.contains("Expired.") == true)
    #expect(requests.heads.count == 2)
  }

  @Test func errorsIncludeTheServersMessage() async throws {
    let body = #"{"error":{"message":"No such model.","type":"invalid_request_error"}}"#
    let refused = try await ask { _ in
    } script: { peer, _ in
      try await peer.write(
        "HTTP/1.1 404 Not Found\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)")
    }
    #expect(refused.failure?.kind == .refused)
    #expect(refused.failure?.description.contains("No such model.") == true)
    let inStream = try await ask { _ in
    } script: { peer, _ in
      try await peer.write(Self.stream + Self.event("a", id: "1") + Self.chunk("data: \(body)\n\n"))
    }
    #expect(inStream.seen.text == "a")
    #expect(inStream.failure?.description.contains("No such model.") == true)
    let page = try await ask { _ in
    } script: { peer, _ in
      try await peer.write(
        "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 2\r\n\r\nhi")
    }
    #expect(page.failure?.kind == .interrupted)
  }

  @Test func reportsAnUnreachableServer() async throws {
    let port = try await withScriptedServer { _ in
    } _: {
      $0
    }
    var chat = try Chat(
      ChatConfiguration(url: "http://127.0.0.1:\(port)"), question: "Why?",
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
    var seen = RecordingOutput()
    let failure = await #expect(throws: ChatError.self) { try await chat.run(&seen) }
    #expect(failure?.kind == .unreachable)
    #expect(failure?.description.contains("127.0.0.1:\(port)") == true)
  }

  @Test func cancellationEndsItAtOnce() async throws {
    let hasOutput = AsyncStream.makeStream(of: Void.self)
    try await withDeadline(.seconds(60), "the chat ends") {
      try await withScriptedServer { peer in
        _ = try await peer.readHead()
        try await peer.write(Self.stream)
        // The connection may be reset, because the client closes with unread data.
        defer { hasOutput.continuation.finish() }
        hasOutput.continuation.yield()
        try await peer.waitForEnd()
      } _: { port in
        let task = Task {
          var chat = try Chat(
            ChatConfiguration(url: "http://127.0.0.1:\(port)"), question: "Why?",
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
          var seen = RecordingOutput()
          try await chat.run(&seen)
        }
        var events = hasOutput.stream.makeAsyncIterator()
        await events.next()
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        // The server observes the disconnect.
        #expect(await events.next() == nil)
      }
    }
  }
}
