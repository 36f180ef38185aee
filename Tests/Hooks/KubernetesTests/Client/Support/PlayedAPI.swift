import Core
import HTTPClient
import Kubernetes
import NIOCore
import NIOPosix
import TestSupport

/// An API server that gives prepared answers, in the order in which it is asked.
final class PlayedAPI: Sendable {
  enum Answer: Sendable {
    case json(Int, String)
    /// A watch that says these lines and ends.
    case watch([String])
    /// A watch that says these lines and goes on.
    case open([String])
    /// The connection ends without a word.
    case nothing

    static func json(_ text: String) -> Answer { .json(200, text) }
  }

  private struct End: Error {}

  struct Request: Sendable {
    let head: String
    let body: String

    /// `GET /path`
    var line: String { String(head.prefix { $0 != "\r\n" }).replacing(" HTTP/1.1", with: "") }
  }

  private let state: Observed<(answers: ArraySlice<Answer>, requests: [Request])>

  private init(_ answers: [Answer]) { state = Observed((answers[...], [])) }

  var requests: [Request] { state.current.requests }

  /// Waits until that many requests have come.
  func requests(_ count: Int) async throws -> [Request] {
    try await state.first { $0.requests.count >= count ? $0.requests : nil }
  }

  /// Runs `body` with a client of a server that gives these answers.
  static func with<Result: Sendable>(
    _ answers: [Answer], token: KubernetesAccess.Source? = nil,
    readFile: @escaping FileReader = { _ in [] },
    _ body: (KubernetesClient, PlayedAPI) async throws -> Result
  ) async throws -> Result {
    let api = PlayedAPI(answers)
    return try await withScriptedServer { connection in
      while true { try await api.serve(connection) }
    } _: { port in
      var access = KubernetesAccess(
        server: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: port))
      access.token = token
      let client = KubernetesClient(
        access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, readFile: readFile)
      return try await body(client, api)
    }
  }

  private func serve(_ connection: ScriptedConnection) async throws {
    let head = try await connection.readHead()
    let length = ScriptedConnection.field("content-length", of: head).flatMap { Int($0) } ?? 0
    let body = String(buffer: try await connection.readBytes(length))
    let answer = state.update { state in
      state.requests.append(Request(head: head, body: body))
      return state.answers.popFirst()
    }
    switch answer {
    case .json(let status, let text):
      try await connection.write(
        "HTTP/1.1 \(status) Status\r\nContent-Length: \(text.utf8.count)\r\n\r\n\(text)")
    case .watch(let lines): try await connection.write(Self.chunks(lines) + "0\r\n\r\n")
    case .open(let lines):
      try await connection.write(Self.chunks(lines))
      try await connection.waitForEnd()
    case .nothing: throw End()
    // Asked for more than was prepared.
    case nil: try await connection.waitForEnd()
    }
  }

  /// Cut in the middle of lines, as servers do.
  private static func chunks(_ lines: [String]) -> String {
    let bytes = Array(lines.map { $0 + "\n" }.joined().utf8)
    var text = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    for start in stride(from: 0, to: bytes.count, by: 100) {
      let part = bytes[start..<min(start + 100, bytes.count)]
      text += String(part.count, radix: 16) + "\r\n" + String(decoding: part, as: UTF8.self)
      text += "\r\n"
    }
    return text
  }
}
