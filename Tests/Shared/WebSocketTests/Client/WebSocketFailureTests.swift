import Core
import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import WebSocket

/// Servers that fail or violate the protocol.
@Suite struct WebSocketFailureTests {
  private func connectError(
    _ configuration: WebSocketConfiguration = .longTimeouts,
    _ script: @escaping @Sendable (ScriptedConnection) async throws -> Void
  ) async -> WebSocketError? {
    await webSocketError { try await withConnection(configuration, script: script) { _ in } }
  }

  @Test func aSilentServerTimesOut() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.connectTimeout = .milliseconds(200)
    let connections = Observed((accepted: 0, ended: 0))
    let strict = configuration
    try await withScriptedServer { peer in
      connections.update { $0.accepted += 1 }
      try? await peer.waitForEnd()
      connections.update { $0.ended += 1 }
    } _: { port in
      // An attempt may time out before it reaches the server.
      try await waitUntil("the server accepts a connection") {
        let error = await webSocketError {
          _ = try await WebSocketConnection.connect(
            to: WebSocketURL(host: "127.0.0.1", port: port), configuration: strict,
            on: MultiThreadedEventLoopGroup.singleton)
        }
        #expect(error?.kind == .timedOut)
        return connections.current.accepted > 0
      }
      try await waitUntil("the client has closed its connections") {
        let counts = connections.current
        return counts.ended == counts.accepted
      }
    }
  }

  @Test func anErrorResponseIsReported() async throws {
    let error = await connectError { peer in
      _ = try await peer.readHead()
      try await peer.write(
        "HTTP/1.1 429 Too Many Requests\r\nRetry-After: 7\r\nContent-Length: 4\r\n\r\nfull")
      try await peer.waitForEnd()
    }
    #expect(error?.kind == .refused(status: 429))
    #expect(error?.response?.headers.first(name: "Retry-After") == "7")
    #expect(error?.description.contains("full") == true)
  }

  @Test func connectionFailuresAreClassified() async throws {
    #expect(await connectError { _ in }?.kind == .notConnected)
    let garbage = await connectError { peer in
      try await peer.write("SSH-2.0-OpenSSH_9.2\r\n\r\n")
      try await peer.waitForEnd()
    }
    #expect(garbage?.kind == .malformed)
    let nobody = await webSocketError {
      _ = try await WebSocketConnection.connect(
        to: WebSocketURL(host: "127.0.0.1", port: try FreePort.next()),
        configuration: .longTimeouts,
        on: MultiThreadedEventLoopGroup.singleton)
    }
    #expect(nobody?.kind == .notConnected)
    let nameless = await webSocketError {
      _ = try await WebSocketConnection.connect(
        to: WebSocketURL(host: "no-such-host.invalid", port: 80), configuration: .longTimeouts,
        on: MultiThreadedEventLoopGroup.singleton)
    }
    #expect(nameless?.kind == .notConnected)
  }

  @Test func invalidFramesCloseWithAProtocolError() async throws {
    // A reserved bit, a masked frame, an unknown opcode, and a continuation without a first frame.
    for bytes: [UInt8] in [[0xc1, 0], [0x81, 0x80, 0, 0, 0, 0], [0x83, 0], [0x80, 0]] {
      let response = Observed<UInt16?>(nil)
      try await withConnection { peer in
        try await peer.acceptWebSocket()
        try await peer.write(ByteBuffer(bytes: bytes))
        let code = try await peer.readFrame()?.payload.getInteger(at: 0, as: UInt16.self)
        response.update { $0 = code }
      } _: { connection in
        let error = await webSocketError { _ = try await connection.receive() }
        #expect(error?.kind == .malformed)
        // Every later call throws the same error.
        #expect(await webSocketError { _ = try await connection.receive() }?.kind == .malformed)
        let last = try await response.first { $0 }
        #expect(last == 1002)
      }
    }
  }

  @Test func aMessageThatIsTooLargeIsRefusedByItsHead() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.maximumMessageBytes = 1000
    for parts in [[1001], [600, 600]] {
      let response = Observed<UInt16?>(nil)
      try await withConnection(configuration) { peer in
        try await peer.acceptWebSocket()
        for (index, size) in parts.dropLast().enumerated() {
          let payload = ByteBuffer(repeating: 0x61, count: size)
          try await peer.send(index == 0 ? .text : .continuation, payload, isFinal: false)
        }
        // Send only the header of the last frame.
        var head = ByteBuffer()
        WebSocketFrameHeader(
          isFinal: false, opcode: parts.count == 1 ? .text : .continuation,
          length: parts.last ?? 0
        ).write(to: &head)
        try await peer.write(head)
        let code = try await peer.readFrame()?.payload.getInteger(at: 0, as: UInt16.self)
        response.update { $0 = code }
      } _: { connection in
        #expect(await webSocketError { _ = try await connection.receive() }?.kind == .tooLarge)
        let last = try await response.first { $0 }
        #expect(last == 1009)
      }
    }
  }

  @Test func aConnectionThatEndsInTheMiddleOfAFrameIsLost() async throws {
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      try await peer.sendText("whole")
      try await peer.write(ByteBuffer(bytes: [0x81, 100, 0x61]))
    } _: { connection in
      let first = try await connection.receive()
      #expect(first == .text("whole"))
      #expect(await webSocketError { _ = try await connection.receive() }?.kind == .lost)
      #expect(connection.closeStatus == nil)
      let error = await webSocketError { try await connection.send(.text("late")) }
      #expect(error != nil)
    }
  }

  @Test func aCloseWithAnErrorCodeThrows() async throws {
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      try await peer.sendText("before")
      try await peer.sendClose(1011, "the browser has crashed")
      // The client echoes the close code.
      let code = try await peer.readFrame()?.payload.getInteger(at: 0, as: UInt16.self)
      #expect(code == 1011)
      try await peer.waitForEnd()
    } _: { connection in
      let first = try await connection.receive()
      #expect(first == .text("before"))
      let error = await webSocketError { _ = try await connection.receive() }
      #expect(error?.kind == .closed(code: 1011))
      #expect(error?.description.contains("the browser has crashed") == true)
      #expect(connection.closeStatus?.reason == "the browser has crashed")
    }
  }

  @Test func closeWaitsForThePeersCloseFrame() async throws {
    let sentPayload = Observed<ByteBuffer?>(nil)
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      while let frame = try await peer.readFrame() {
        guard frame.opcode == .close else { continue }
        sentPayload.update { $0 = frame.payload }
        // The client drops messages that arrive after it has sent its close frame.
        try await peer.sendText("too late")
        try await peer.send(.close, frame.payload)
      }
    } _: { connection in
      await connection.close(WebSocketCloseStatus(code: 4001, reason: "enough"))
      var payload = try #require(sentPayload.current)
      #expect(payload.readInteger(as: UInt16.self) == 4001)
      #expect(String(buffer: payload) == "enough")
      #expect(try await connection.receive() == nil)
      #expect(await webSocketError { try await connection.send(.text("x")) }?.kind == .ended)
    }
  }

  @Test func anUnconfirmedCloseTimesOut() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.closeTimeout = .milliseconds(100)
    try await withConnection(configuration) { peer in
      try await peer.acceptWebSocket()
      try await peer.waitForEnd()
    } _: { connection in
      await connection.close()
      let first = try await connection.receive()
      #expect(first == nil)
    }
  }
}
