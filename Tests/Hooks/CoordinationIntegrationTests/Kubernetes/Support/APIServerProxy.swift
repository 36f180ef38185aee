import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import TestSupport

/// An HTTP proxy that injects faults between one store and the API server.
final class APIServerProxy: Sendable {
  /// Decides what happens to a request. It may suspend to delay the request.
  typealias Rule = @Sendable (APIServer.Request) async throws -> FaultProxy.Fault

  private struct State {
    var rule: Rule = { _ in .none }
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

  /// Applies `fault` to the next `count` writes, and forwards everything else.
  func failWrites(_ count: Int = 1, with fault: FaultProxy.Fault) {
    let remaining = Observed(count)
    setRule { request in
      guard request.isWrite else { return .none }
      return remaining.update { remaining in
        remaining -= 1
        return remaining >= 0 ? fault : .none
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
      let received = try await connection.readRequest()
      let request = APIServer.Request(
        method: received.method, target: received.target, body: received.body, user: user)
      state.update { $0.requests.append(request) }
      let fault = try await state.current.rule(request)
      guard request.isWatch, fault == .none else {
        try await FaultProxy.inject(fault, on: connection) { try await server.open(request) }
        continue
      }
      let generation = state.current.watchGeneration
      let response = try await server.open(request)
      if response.status == 200 {
        try await connection.beginChunks()
        return try await relay(response, of: generation, to: connection.channel)
      }
      try await FaultProxy.inject(.none, on: connection) { response }
    }
  }

  private func relay(
    _ events: HTTPUpstreamResponse, of generation: Int, to channel: any Channel
  ) async throws {
    try await withThrowingTaskGroup(of: Void.self) { [state] group in
      defer { group.cancelAll() }
      group.addTask {
        while let bytes = try await events.next() {
          try await state.first { !$0.areEventsHeld && $0.watchGeneration == generation ? () : nil }
          try await channel.writeAndFlush(ByteBuffer.chunk(bytes.readableBytesView))
        }
      }
      group.addTask {
        try await state.first { $0.watchGeneration > generation ? () : nil }
        let event = #"{"type":"ERROR","object":\#(failureStatus(410).body)}"# + "\n"
        try await channel.writeAndFlush(ByteBuffer.chunk(event.utf8))
      }
      try await group.next()
    }
  }
}

extension FaultProxy.Fault {
  /// Responds with this status. The API server does not see the request.
  static func reject(_ status: Int) -> Self { .respond(failureStatus(status)) }

  /// Responds with 504 although the API server has handled the request.
  static let timeOut = Self.replaceResponse(failureStatus(504))
}

private func failureStatus(_ code: Int) -> ScriptedResponse {
  ScriptedResponse(
    status: code,
    body: #"{"kind":"Status","status":"Failure","message":"an injected failure","code":\#(code)}"#)
}
