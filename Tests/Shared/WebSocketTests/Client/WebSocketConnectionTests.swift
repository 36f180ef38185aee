import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketConnectionTests {
  @Test func messagesOfAllSizesRoundTrip() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.maximumMessageBytes = 20 << 20
    try await withConnection(configuration, script: echo) { connection in
      for size in [0, 1, 125, 126, 65_535, 65_536, 300_000, Soak.size(1 << 20, soaking: 20 << 20)] {
        let bytes = ByteBuffer(bytes: (0..<size).map { UInt8(truncatingIfNeeded: $0 &* 31) })
        try await connection.send(.binary(bytes))
        #expect(try await connection.receive() == .binary(bytes))
      }
      try await connection.send(.text("grüße 👋"))
      #expect(try await connection.receive() == .text("grüße 👋"))
    }
  }

  @Test func manyTasksSendAtOnceAndEachMessageStaysWhole() async throws {
    try await withConnection(script: echo) { connection in
      try await withThrowingTaskGroup(of: Void.self) { group in
        for task in 0..<4 {
          group.addTask {
            for number in 0..<50 {
              let padding = String(repeating: "x", count: number * 997)
              try await connection.send(.text("\(task) \(number) \(padding)"))
            }
          }
        }
        var next = [0, 0, 0, 0]
        for _ in 0..<200 {
          let text = String(buffer: try #require(try await connection.receive()).bytes)
          let words = text.split(separator: " ", omittingEmptySubsequences: false)
          let (task, number) = (try #require(Int(words[0])), try #require(Int(words[1])))
          #expect(next[task] == number)
          #expect(words[2].utf8.count == number * 997)
          next[task] += 1
        }
        try await group.waitForAll()
      }
    }
  }

  @Test func fragmentsAreAggregatedAroundPings() async throws {
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      try await peer.send(.text, ByteBuffer(string: "one "), isFinal: false)
      try await peer.send(.ping, ByteBuffer(string: "there?"))
      try await peer.send(.continuation, ByteBuffer(string: "two "), isFinal: false)
      try await peer.send(.pong, ByteBuffer(string: "unasked"))
      // The last fragment is sent only after the pong.
      let frame = try await peer.readFrame()
      guard frame?.opcode == .pong, frame?.payload == ByteBuffer(string: "there?") else { return }
      try await peer.send(.continuation, ByteBuffer(string: "three"))
      _ = try await peer.readText()
    } _: { connection in
      let first = try await connection.receive()
      #expect(first == .text("one two three"))
    }
  }

  @Test func theHandshakeCarriesHeadersAndSubprotocols() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.headers = ["Authorization": "Bearer secret", "X-Two": "2"]
    configuration.subprotocols = ["realtime", "other"]
    try await withConnection(configuration) { peer in
      let head = try await peer.acceptWebSocket(["Sec-WebSocket-Protocol: other"])
      try await peer.sendText(head)
      _ = try await peer.readText()
    } _: { connection in
      #expect(connection.subprotocol == "other")
      let head = String(buffer: try #require(try await connection.receive()).bytes)
      #expect(head.hasPrefix("GET / HTTP/1.1\r\n"))
      #expect(ScriptedConnection.header("Authorization", of: head) == "Bearer secret")
      #expect(ScriptedConnection.header("X-Two", of: head) == "2")
      #expect(ScriptedConnection.header("Sec-WebSocket-Protocol", of: head) == "realtime, other")
      #expect(ScriptedConnection.header("Sec-WebSocket-Version", of: head) == "13")
    }
  }

  @Test func receivingEndsWithANormalClose() async throws {
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      for number in 1...3 { try await peer.sendText("\(number)") }
      try await peer.sendClose(1000, "done")
      try await peer.waitForEnd()
    } _: { connection in
      var texts: [String] = []
      while let message = try await connection.receive() {
        texts.append(String(buffer: message.bytes))
      }
      #expect(texts == ["1", "2", "3"])
      #expect(connection.closeStatus == WebSocketCloseStatus(code: 1000, reason: "done"))
      #expect(await webSocketError { try await connection.send(.text("late")) }?.kind == .ended)
    }
  }
}
