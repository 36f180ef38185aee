import Core
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@testable import ChromiumServer

@Suite struct SOCKSHandshakeTests {
  private static let greeting: [UInt8] = [5, 1, 0]

  private struct Outcome {
    var destination: SOCKSDestination?
    /// The bytes sent to the client.
    var replies: [UInt8] = []
    /// The bytes passed on after the request.
    var payload: [UInt8] = []
  }

  private final class Forwarder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
  }

  /// Delivers each argument as one read.
  private func run(_ reads: [UInt8]...) throws -> Outcome {
    var outcome = Outcome()
    let channel = EmbeddedChannel()
    defer { _ = try? channel.finish() }
    let handler = SOCKSHandshakeHandler(timeout: .seconds(1)) { destination in
      outcome.destination = destination
      return Forwarder()
    }
    try handler.install(in: channel.pipeline.syncOperations)
    channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
    for bytes in reads { try channel.writeInbound(ByteBuffer(bytes: bytes)) }
    while let bytes = try channel.readOutbound(as: ByteBuffer.self) {
      outcome.replies += bytes.readableBytesView
    }
    while let bytes = try channel.readInbound(as: ByteBuffer.self) {
      outcome.payload += bytes.readableBytesView
    }
    return outcome
  }

  private static let requests: [([UInt8], String)] = [
    ([5, 1, 0, 1, 127, 0, 0, 1, 0, 80], "127.0.0.1:80"),
    ([5, 1, 0, 3, 1, 97, 1, 187], "a:443"),
    ([5, 1, 0, 4] + [UInt8](repeating: 0, count: 15) + [1, 255, 255], "[::1]:65535"),
    // Browsers send IP literals as domain names too.
    ([5, 1, 0, 3, 9] + Array("127.0.0.1".utf8) + [0, 80], "127.0.0.1:80"),
    (
      [5, 1, 0, 3, 255] + [UInt8](repeating: 97, count: 255) + [0, 1],
      String(repeating: "a", count: 255) + ":1"
    ),
  ]

  @Test func requestsAreParsedAcrossReads() throws {
    for (bytes, expected) in Self.requests {
      for count in 0..<bytes.count {
        let (start, end) = (Array(bytes[..<count]), Array(bytes[count...]))
        #expect(try run(Self.greeting, start).destination == nil)
        let outcome = try run(Self.greeting, start, end + [1, 2, 3])
        #expect(outcome.destination?.description == expected)
        #expect(outcome.payload == [1, 2, 3])
      }
    }
  }

  @Test func ipLiteralsAreAddressesInEitherEncoding() throws {
    let address = try #require(IPAddress("127.0.0.1"))
    for bytes in [Self.requests[0].0, Self.requests[3].0] {
      #expect(try run(Self.greeting, bytes).destination?.host == .address(address))
    }
  }

  @Test(
    arguments: [
      ([4, 1, 0, 80], 1), ([5, 2, 0, 1, 127, 0, 0, 1, 0, 80], 7),
      ([5, 3, 0, 1, 127, 0, 0, 1, 0, 80], 7), ([5, 1, 0, 2], 8),
      ([5, 1, 0, 3, 0, 0, 80], 1),
      ([5, 1, 0, 3, 2, 97, 10, 0, 80], 1), ([5, 1, 0, 3, 2, 97, 0, 0, 80], 1),
      ([5, 1, 0, 3, 2, 0xc3, 0xa4, 0, 80], 1), ([71, 69, 84, 32], 1),
    ] as [([UInt8], UInt8)])
  func invalidRequestsGetAnErrorReply(_ bytes: [UInt8], _ code: UInt8) throws {
    let outcome = try run(Self.greeting, bytes)
    #expect(outcome.destination == nil)
    #expect(outcome.replies.starts(with: [5, 0, 5, code]))
  }

  /// NIOSOCKS reports the command only once the request is complete.
  @Test(arguments: [[5, 2, 0, 1], [5, 3, 0, 1]] as [[UInt8]])
  func truncatedRequestsGetNoReply(_ bytes: [UInt8]) throws {
    let outcome = try run(Self.greeting, bytes)
    #expect(outcome.destination == nil)
    #expect(outcome.replies == [5, 0])
  }

  @Test func greetingsAreParsedAcrossReads() throws {
    let bytes: [UInt8] = [5, 2, 0, 2]
    for count in 0..<bytes.count {
      #expect(try run(Array(bytes[..<count])).replies.isEmpty)
      #expect(try run(Array(bytes[..<count]), Array(bytes[count...])).replies == [5, 0])
    }
    #expect(try run(Array("GET / HTTP/1.1\r\n".utf8)).replies.starts(with: [5, 1]))
  }

  @Test func randomInputIsAcceptedOrRejectedWithin512Bytes() throws {
    let seed = UInt64.random(in: 0 ... .max)
    print("seed: \(seed)")
    var random = SeededRandom(seed: seed)
    for _ in 0..<1000 {
      var bytes = random.bytes(512)
      bytes[0] = 5
      bytes[1] = 1
      bytes[2] = Bool.random(using: &random) ? 0 : bytes[2]
      bytes[3] = [1, 3, 4, bytes[3]].randomElement(using: &random) ?? 1
      let outcome = try run(Self.greeting, bytes)
      #expect(outcome.destination != nil || outcome.replies.count == 12)
    }
  }
}
