/// The messages of a connection until it ends, as ``WebSocketConnection/receive()`` gives them.
package struct WebSocketMessages: AsyncSequence, Sendable {
  package struct AsyncIterator: AsyncIteratorProtocol {
    let connection: WebSocketConnection

    package mutating func next() async throws -> WebSocketMessage? {
      try await connection.receive()
    }

    package mutating func next(
      isolation actor: isolated (any Actor)?
    ) async throws(WebSocketError) -> WebSocketMessage? {
      try await connection.receive()
    }
  }

  let connection: WebSocketConnection

  package func makeAsyncIterator() -> AsyncIterator { AsyncIterator(connection: connection) }
}

extension WebSocketConnection {
  package var messages: WebSocketMessages { WebSocketMessages(connection: self) }
}
