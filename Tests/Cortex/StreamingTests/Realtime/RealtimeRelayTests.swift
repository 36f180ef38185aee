import LLMProtocols
import NIOCore
import NIOEmbedded
import Testing
import WebSocket

@testable import Streaming

@Suite struct RealtimeRelayTests {
  /// A relay between two embedded channels.
  private struct Session {
    let eventLoop = EmbeddedEventLoop()
    let client: EmbeddedChannel
    let provider: EmbeddedChannel
    let relay: RealtimeRelay

    init() throws {
      relay = RealtimeRelay(on: eventLoop)
      let handlers = relay.makeHandlers()
      client = EmbeddedChannel(handler: handlers.client, loop: eventLoop)
      provider = EmbeddedChannel(handler: handlers.provider, loop: eventLoop)
      for channel in [client, provider] {
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
      }
      _ = relay.start()
    }

    /// All frames that were sent to a side, with their payloads unmasked.
    func sent(
      _ channel: EmbeddedChannel, by sender: WebSocketSide
    ) throws -> [(WebSocketOpcode, ByteBuffer)] {
      var bytes = ByteBuffer()
      while let part = try channel.readOutbound(as: ByteBuffer.self) {
        bytes.writeImmutableBuffer(part)
      }
      var frames: [(WebSocketOpcode, ByteBuffer)] = []
      while let head = try WebSocketFrameHeader.read(from: &bytes, sentBy: sender) {
        let part = bytes.readSlice(length: head.length)
        var payload = try #require(part)
        head.maskKey?.apply(to: &payload, at: 0)
        frames.append((head.opcode, payload))
      }
      #expect(bytes.readableBytes == 0)
      return frames
    }

    func toClient() throws -> [(WebSocketOpcode, ByteBuffer)] { try sent(client, by: .server) }
    func toProvider() throws -> [(WebSocketOpcode, ByteBuffer)] { try sent(provider, by: .client) }
  }

  private func close(_ code: UInt16, _ reason: String = "") -> ByteBuffer {
    var payload = ByteBuffer(integer: code)
    payload.writeString(reason)
    return payload
  }

  private func frame(
    _ opcode: WebSocketOpcode, _ payload: ByteBuffer = ByteBuffer(), mask: UInt32? = nil
  ) -> ByteBuffer {
    var frame = ByteBuffer()
    var payload = payload
    let key = mask.map { WebSocketMaskKey($0) }
    WebSocketFrameHeader(opcode: opcode, maskKey: key, length: payload.readableBytes)
      .write(to: &frame)
    key?.apply(to: &payload, at: 0)
    frame.writeImmutableBuffer(payload)
    return frame
  }

  @Test func forwardsFragmentedFramesBothWays() throws {
    let session = try Session()
    for (side, mask) in [(session.client, UInt32(0x0102_0304)), (session.provider, nil)] {
      let other = side === session.client ? session.provider : session.client
      var all = frame(.text, ByteBuffer(string: "{}"), mask: mask)
      all.writeImmutableBuffer(frame(.ping, ByteBuffer(string: "p"), mask: mask))
      all.writeImmutableBuffer(
        frame(.binary, ByteBuffer(repeating: 7, count: 70_000), mask: mask))
      var arrived = ByteBuffer()
      var rest = all
      while let part = rest.readSlice(length: min(997, rest.readableBytes)), part.readableBytes > 0
      {
        try side.writeInbound(part)
        while let part = try other.readOutbound(as: ByteBuffer.self) {
          arrived.writeImmutableBuffer(part)
        }
      }
      // The bytes are unchanged, including the masks.
      #expect(arrived == all)
    }
  }

  @Test(arguments: [1000, 4001])
  func forwardsCloseCodes(_ code: UInt16) throws {
    let session = try Session()
    try session.provider.writeInbound(frame(.close, close(code, "why")))
    let frames = try session.toClient()
    #expect(frames.map(\.0) == [.close])
    #expect(frames.first?.1 == close(code, "why"))
    try session.client.writeInbound(frame(.close, close(code), mask: 5))
    #expect(try session.toProvider().first?.1 == close(code))
    // The provider closes its connection, and the relay then closes the client's.
    session.provider.pipeline.fireChannelInactive()
    session.eventLoop.run()
    session.eventLoop.advanceTime(by: .seconds(2))
    #expect(!session.client.isActive)
    #expect(session.relay.failure == nil)
  }

  @Test func discardsFramesAfterAClose() throws {
    let session = try Session()
    var bytes = frame(.close, close(1000))
    bytes.writeImmutableBuffer(frame(.text, ByteBuffer(string: "late")))
    try session.provider.writeInbound(bytes)
    try session.provider.writeInbound(frame(.text, ByteBuffer(string: "later")))
    #expect(try session.toClient().map(\.0) == [.close])
    // The relay does not wait for a peer that keeps its connection open after a close frame.
    session.eventLoop.advanceTime(by: .seconds(10))
    #expect(!session.client.isActive)
    #expect(!session.provider.isActive)
  }

  @Test func clientDisconnectClosesTheProviderConnection() throws {
    let session = try Session()
    session.client.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    session.eventLoop.run()
    #expect(!session.provider.isActive)
  }

  @Test func providerDisconnectIsReportedToTheClient() throws {
    let session = try Session()
    session.provider.pipeline.fireChannelInactive()
    let frames = try session.toClient()
    #expect(frames.map(\.0) == [.close])
    #expect(frames.first?.1.getInteger(at: 0, as: UInt16.self) == 1011)
    #expect(session.relay.failure != nil)
  }

  @Test func protocolErrorsCloseBothSides() throws {
    let badClient = try Session()
    // Not masked.
    try badClient.client.writeInbound(frame(.text, ByteBuffer(string: "{}")))
    #expect(try badClient.toClient().first?.1.getInteger(at: 0, as: UInt16.self) == 1002)
    #expect(try badClient.toProvider().first?.1 == close(1001))
    badClient.eventLoop.run()
    #expect(!badClient.provider.isActive)

    let badProvider = try Session()
    try badProvider.provider.writeInbound(frame(.text, ByteBuffer(string: "{}"), mask: 1))
    #expect(try badProvider.toClient().first?.1.getInteger(at: 0, as: UInt16.self) == 1011)
    badProvider.eventLoop.run()
    #expect(!badProvider.provider.isActive)
  }

  @Test func appliesBackpressure() throws {
    let session = try Session()
    session.client.isWritable = false
    session.client.pipeline.fireChannelWritabilityChanged()
    #expect(!session.relay.canRead(from: .server))
    #expect(session.relay.canRead(from: .client))
    session.eventLoop.advanceTime(by: .seconds(50))
    session.client.isWritable = true
    session.client.pipeline.fireChannelWritabilityChanged()
    #expect(session.relay.canRead(from: .server))
    // Blocking for too long ends the session.
    session.client.isWritable = false
    session.client.pipeline.fireChannelWritabilityChanged()
    session.eventLoop.advanceTime(by: .seconds(120))
    #expect(!session.provider.isActive)
    #expect(session.relay.failure == "the client does not read")
  }

  @Test func idlePeerIsPingedAndThenClosed() throws {
    let session = try Session()
    session.eventLoop.advanceTime(by: .seconds(31))
    #expect(try session.toClient().map(\.0) == [.ping])
    #expect(try session.toProvider().map(\.0) == [.ping])
    try session.client.writeInbound(frame(.pong, mask: 1))
    try session.provider.writeInbound(frame(.pong))
    session.eventLoop.advanceTime(by: .seconds(31))
    try session.client.writeInbound(frame(.pong, mask: 1))
    session.eventLoop.advanceTime(by: .seconds(50))
    #expect(session.relay.failure == "the provider does not respond to pings")
    #expect(!session.provider.isActive)
  }

  @Test func sendsAnErrorEventBeforeClosing() throws {
    let session = try Session()
    session.relay.close(with: APIError.rateLimited("Spent.").error)
    let frames = try session.toClient()
    #expect(frames.map(\.0) == [.text, .close])
    #expect(frames.first.map { String(buffer: $0.1) }?.contains("rate_limit_exceeded") == true)
    #expect(frames.last?.1 == close(1008, "Spent."))
  }
}
