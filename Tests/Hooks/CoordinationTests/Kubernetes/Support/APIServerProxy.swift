import AsyncHTTPClient
import Core
import NIOCore
import NIOHTTP1
import TestSupport

/// An HTTP proxy that injects faults between one store and the API server.
final class APIServerProxy: Sendable {
  enum Action: Sendable, Hashable {
    case forward
    /// Responds with this status. The API server does not see the request.
    case reject(Int)
    /// Responds with 504 although the API server has handled the request.
    case timeOut
    /// Closes the connection after the API server has responded.
    case dropResponse
  }

  /// Decides what happens to a request. It may suspend to delay the request.
  typealias Rule = @Sendable (APIServer.Request) async throws -> Action

  private struct State {
    var rule: Rule = { _ in .forward }
    var requests: [APIServer.Request] = []
    var areEventsHeld = false
    /// Each increment ends the open watches.
    var watchGeneration = 0
  }

  private let server: APIServer
  private let user: String?
  private let state = Observed(State())

  /// - Parameter user: The user that the API server sees, or nil for an administrator.
  init(to server: APIServer, as user: String? = nil) {
    self.server = server
    self.user = user
  }

  /// All requests so far, including those that were not forwarded.
  var requests: [APIServer.Request] { state.current.requests }

  func setRule(_ rule: @escaping Rule) { state.update { $0.rule = rule } }

  /// Applies `action` to the next `count` writes, and forwards everything else.
  func failWrites(_ count: Int = 1, with action: Action) {
    let remaining = Observed(count)
    setRule { request in
      guard request.isWrite else { return .forward }
      return remaining.update { remaining in
        remaining -= 1
        return remaining >= 0 ? action : .forward
      }
    }
  }

  /// Holds back the events of watches, or delivers them again.
  func holdEvents(_ isHeld: Bool = true) { state.update { $0.areEventsHeld = isHeld } }

  /// Ends the open watches with 410 Gone. Their held events are never delivered.
  func expireWatches() {
    state.update {
      $0.watchGeneration += 1
      $0.areEventsHeld = false
    }
  }

  func serve(_ connection: ScriptedConnection) async throws {
    while true {
      let request = try await read(from: connection)
      state.update { $0.requests.append(request) }
      switch try await state.current.rule(request) {
      case .timeOut:
        _ = try await server.open(request)
        try await respond(504, ByteBuffer(string: Self.status(504)), on: connection)
      case .dropResponse:
        _ = try await server.open(request)
        return
      case .reject(let status):
        try await respond(status, ByteBuffer(string: Self.status(status)), on: connection)
      case .forward:
        let generation = state.current.watchGeneration
        let response = try await server.open(request)
        if request.isWatch, response.status == .ok {
          return try await relay(response.body, of: generation, to: connection.channel)
        }
        let body = try await response.body.collect(upTo: 16 << 20)
        try await respond(Int(response.status.code), body, on: connection)
      }
    }
  }

  private func read(from connection: ScriptedConnection) async throws -> APIServer.Request {
    let head = try await connection.readHead()
    let words = head.split(separator: " ", maxSplits: 2).map(String.init)
    let length = ScriptedConnection.header("Content-Length", of: head).flatMap { Int($0) }
    return APIServer.Request(
      method: HTTPMethod(rawValue: words[0]), target: words[1],
      body: Array(try await connection.readBytes(length ?? 0).readableBytesView), user: user)
  }

  private func respond(
    _ status: Int, _ body: ByteBuffer, on connection: ScriptedConnection
  ) async throws {
    try await connection.write(
      "HTTP/1.1 \(status) \r\nContent-Length: \(body.readableBytes)\r\n\r\n" + String(buffer: body))
  }

  private func relay(
    _ events: HTTPClientResponse.Body, of generation: Int, to channel: any Channel
  ) async throws {
    try await channel.writeAndFlush(
      ByteBuffer(string: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"))
    try await withThrowingTaskGroup(of: Void.self) { [state] group in
      defer { group.cancelAll() }
      group.addTask {
        for try await bytes in events {
          try await state.first { !$0.areEventsHeld && $0.watchGeneration == generation ? () : nil }
          try await channel.writeAndFlush(Self.chunk(bytes))
        }
      }
      group.addTask {
        try await state.first { $0.watchGeneration > generation ? () : nil }
        try await channel.writeAndFlush(
          Self.chunk(ByteBuffer(string: #"{"type":"ERROR","object":\#(Self.status(410))}"# + "\n")))
      }
      try await group.next()
    }
  }

  private static func chunk(_ bytes: ByteBuffer) -> ByteBuffer {
    var chunk = ByteBuffer(string: String(bytes.readableBytes, radix: 16) + "\r\n")
    chunk.writeImmutableBuffer(bytes)
    chunk.writeString("\r\n")
    return chunk
  }

  private static func status(_ code: Int) -> String {
    #"{"kind":"Status","status":"Failure","message":"an injected failure","code":\#(code)}"#
  }
}
