import Core
import DevToolsTestSupport
import JSON
import LocalServers
import NIOCore
import NIOEmbedded
import NIOPosix
import TestSupport
import Testing
import WebSocket

@testable import ChromeDevTools

/// How the client handles WebSocket frames.
@Suite struct CDPSocketTests {
  /// Sends a command to a browser that responds as `script` says.
  ///
  /// - Returns: The command's error, and the code of the close frame that the client then sent.
  private func failure(
    after script: @escaping @Sendable (ScriptedConnection) async throws -> Void
  ) async throws -> (error: CDPError?, closeCode: UInt16) {
    var configuration = testConfiguration
    configuration.maximumMessageBytes = 1000
    let closeCode = Observed<UInt16?>(nil)
    return try await withScriptedBrowser(configuration) { peer in
      _ = try await peer.readCommand()
      try await script(peer)
      let code = try await peer.readFrame()?.payload.getInteger(at: 0, as: UInt16.self)
      closeCode.update { $0 = code }
    } _: { client in
      let error = await cdpError { _ = try await client.call("A.b") }
      let code: UInt16 = try await closeCode.first { $0 }
      return (error: error, closeCode: code)
    }
  }

  @Test func fragmentsAreJoinedAroundPings() async throws {
    try await withScriptedBrowser { peer in
      guard let command = try await peer.readCommand() else { return }
      try await peer.send(.text, ByteBuffer(string: #"{"id":\#(command.id),"#), isFinal: false)
      try await peer.send(.ping, ByteBuffer(string: "there?"))
      try await peer.send(.continuation, ByteBuffer(string: #""result":"#), isFinal: false)
      try await peer.send(.pong, ByteBuffer(string: "unasked"))
      // The last fragment is sent only after the pong.
      let frame = try await peer.readFrame()
      guard frame?.opcode == .pong, frame?.payload == ByteBuffer(string: "there?") else { return }
      try await peer.send(.continuation, ByteBuffer(string: #"{"ok":true}}"#))
      try await peer.waitForEnd()
    } _: { client in
      let result = try await client.call("A.b")
      #expect(result["ok"]?.bool == true)
    }
  }

  @Test func anOversizedFrameIsRefusedByItsHeader() async throws {
    let end = try await failure { peer in
      var header = ByteBuffer()
      WebSocketFrameHeader(opcode: .text, length: 1001).write(to: &header)
      try await peer.write(header)
    }
    #expect(end.error?.kind == .malformed)
    #expect(end.closeCode == 1009)
  }

  @Test func fragmentsCountTowardsOneSizeLimit() async throws {
    let end = try await failure { peer in
      let payload = ByteBuffer(repeating: 0x20, count: 600)
      try await peer.send(.text, payload, isFinal: false)
      try await peer.send(.continuation, payload, isFinal: false)
    }
    #expect(end.error?.kind == .malformed)
    #expect(end.closeCode == 1009)
  }

  /// An unknown opcode, a continuation without a first frame, and a fragmented ping.
  @Test(arguments: [0x83, 0x80, 0x09] as [UInt8])
  func anInvalidFrameIsAProtocolError(_ firstByte: UInt8) async throws {
    let end = try await failure { try await $0.write(ByteBuffer(bytes: [firstByte, 0])) }
    #expect(end.error?.kind == .malformed)
    #expect(end.closeCode == 1002)
  }

  @Test func aCloseFrameIsConfirmed() async throws {
    let end = try await failure { try await $0.sendClose(1001, "shutting down") }
    #expect(end.error?.kind == .closed(code: 1001))
    #expect(end.closeCode == 1001)
  }

  @Test func aConnectionThatEndsWithinAFrameFailsPendingCalls() async throws {
    try await withScriptedBrowser { peer in
      _ = try await peer.readCommand()
      try await peer.write(ByteBuffer(bytes: [0x81, 100, 0x61]))
    } _: { client in
      let error = await cdpError { _ = try await client.call("A.b") }
      #expect(error?.kind == .closed(code: nil))
    }
  }

  @Test func aMissingPongEndsTheConnection() async throws {
    var configuration = testConfiguration
    configuration.keepAliveInterval = .milliseconds(100)
    try await withScriptedBrowser(configuration) { peer in
      while try await peer.readFrame() != nil {}
    } _: { client in
      let error = await cdpError { _ = try await client.call("A.b") }
      #expect(error?.description.contains("did not respond to a ping") == true)
    }
  }

  @Test func anyResponseToAPingKeepsTheConnection() throws {
    let channel = EmbeddedChannel(handler: KeepAliveHandler())
    for _ in 0..<2 {
      channel.pipeline.fireUserInboundEventTriggered(IdleStateHandler.IdleStateEvent.read)
      #expect(try channel.readOutbound(as: ByteBuffer.self)?.readableBytesView.first == 0x89)
      try channel.writeInbound(ByteBuffer(bytes: [0x8A]))
    }
  }

  @Test func aBrowserThatStopsReadingEndsTheConnection() async throws {
    var configuration = testConfiguration
    configuration.sendTimeout = .milliseconds(200)
    try await withScriptedBrowser(configuration) { _ in
      try await Task.sleep(for: .seconds(3600))
    } _: { client in
      // This is more than the socket buffers hold.
      let text = JSONValue.string(String(repeating: "x", count: 8 << 20))
      let error = await cdpError { _ = try await client.call("A.b", ["text": text]) }
      #expect(error?.description.contains("did not read a command") == true)
    }
  }

  @Test func aDeallocatedClientClosesItsConnection() async throws {
    let ended = Observed(false)
    try await withScriptedServer { peer in
      try await peer.acceptWebSocket()
      try await peer.waitForEnd()
      ended.update { $0 = true }
    } _: { port in
      _ = try await CDPClient.connect(
        to: WebSocketURL(host: "127.0.0.1", port: port), configuration: testConfiguration,
        on: MultiThreadedEventLoopGroup.singleton)
      try await withDeadline(.seconds(120), "the server sees the end") {
        try await ended.first { $0 ? () : nil }
      }
    }
  }
}
