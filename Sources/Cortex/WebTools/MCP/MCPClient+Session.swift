import Core
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1

extension MCPClient {
  private static let farewellLimit = TimeAmount.seconds(5)
  private static let maximumRedirects = 3

  /// The session that is open, or a new one.
  ///
  /// - Parameter ended: one that does not count any more.
  func session(after ended: MCPSession? = nil) async throws(MCPError) -> MCPSession {
    let begins = stage.update { stage in
      switch stage {
      case .open(let session) where session.number == ended?.number: break
      case .absent, .failed: break
      case .open, .beginning, .closed: return false
      }
      stage = .beginning
      return true
    }
    // Not a part of this task: others wait for the same session when this one is cancelled. It ends by
    // its own deadlines.
    if begins { Task { await begin(after: ended) } }
    let outcome: Result<MCPSession, MCPError>
    do {
      outcome = try await stage.first { [server] stage in
        switch stage {
        case .absent, .beginning: nil
        case .open(let session): .success(session)
        case .failed(let error): .failure(error)
        case .closed: .failure(MCPError(.closed, server, "is not in use any more"))
        }
      }
    } catch {
      throw MCPError(.cancelled, server, "nobody waits for the answer any more")
    }
    return try outcome.get()
  }

  private func begin(after ended: MCPSession?) async {
    let outcome: Stage
    do throws(MCPError) {
      outcome = .open(try await handshake(number: (ended?.number ?? 0) + 1))
    } catch {
      outcome = .failed(error)
    }
    let isWanted = stage.update { stage in
      if case .closed = stage { return false }
      stage = outcome
      return true
    }
    if !isWanted, case .open(let session) = outcome { await end(session) }
  }

  /// Agrees with the server on a revision of the protocol
  /// (https://modelcontextprotocol.io/specification/2025-11-25/basic/lifecycle).
  private func handshake(number: Int) async throws(MCPError) -> MCPSession {
    let request = RPCRequest(
      method: "initialize",
      params: [
        "protocolVersion": .string(MCPSession.revisions[0]), "capabilities": [:],
        "clientInfo": ["name": "hippocampus", "version": "1"],
      ])
    var address = server.address
    var redirects = 0
    while true {
      let exchange = exchange(on: nil, at: address, within: server.choreTimeout)
      let answer: MCPAnswer
      do throws(MCPError) {
        answer = try await exchange.run(request.encoded(id: exchange.id))
      } catch {
        // Mostly it is about a slash at the end.
        guard let next = error.movedTo, next.origin == address.origin,
          redirects < Self.maximumRedirects
        else { throw error }
        redirects += 1
        address = next
        continue
      }
      let session: MCPSession
      do {
        session = try MCPSession.read(answer, number: number, address: address).get()
      } catch let fault as MCPSession.Fault {
        throw MCPError(.malformed, server, fault.message)
      } catch {
        throw MCPError(.malformed, server, "sends no JSON that can be read", cause: error)
      }
      try await transport.notify(
        RPCRequest.notification("notifications/initialized"), on: session, until: exchange.deadline)
      return session
    }
  }

  /// Tells the server that nobody waits for an answer any more.
  func giveUp(_ id: Int, on session: MCPSession) {
    // Not a part of this task: that is cancelled, and could send nothing. It ends by its own deadline.
    Task { [transport] in
      try? await transport.notify(
        RPCRequest.notification(
          "notifications/cancelled",
          ["requestId": .number(String(id)), "reason": "Nobody waits for the answer any more"]),
        on: session, until: .now() + Self.farewellLimit)
    }
  }

  /// Tells the server that the session is over. It need not agree.
  func end(_ session: MCPSession) async {
    guard session.id != nil else { return }
    // Not a part of this task: that may be cancelled already, and could send nothing. It is waited for,
    // and ends by its own deadline.
    await Task { [transport] in
      let response = try? await transport.send(
        .DELETE, to: session.address, on: session, until: .now() + Self.farewellLimit)
      response?.close()
    }.value
  }
}
