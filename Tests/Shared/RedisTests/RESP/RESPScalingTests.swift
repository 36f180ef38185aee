import NIOCore
import Redis
import TestSupport
import Testing

/// Parsing takes linear time, however a reply is split.
@Suite struct RESPScalingTests {
  @Test func aBulkStringInSmallChunksTakesLinearTime() async throws {
    try await LinearTime.require("bytes", from: 256 << 10) { length in
      ByteBuffer(string: "$\(length)\r\n\(String(repeating: "a", count: length))\r\n")
    } work: { wire in
      let reply = try parse(wire, chunkSize: 256)
      let length = try #require(reply.bytes).readableBytes
      #expect(wire.readableBytes == "$\(length)\r\n\r\n".utf8.count + length)
    }
  }

  @Test func anArrayInSmallChunksTakesLinearTime() async throws {
    try await LinearTime.require("elements", from: Soak.size(3000, soaking: 12_500)) { count in
      let elements = String(repeating: "$1\r\na\r\n", count: count - 1)
      return ByteBuffer(string: "*\(count)\r\n\(elements):\(count)\r\n")
    } work: { wire in
      let reply = try parse(wire, chunkSize: 61)
      let elements = try #require(reply.array)
      #expect(elements.last?.integer == Int64(elements.count))
    }
  }

  @Test func aLineThatArrivesByteByByteTakesLinearTime() async throws {
    try await LinearTime.require("bytes", from: 3750) { length in
      ByteBuffer(string: "+\(String(repeating: "a", count: length))\r\n")
    } work: { wire in
      let reply = try parse(wire, chunkSize: 1)
      #expect(reply.string?.utf8.count == wire.readableBytes - 3)
    }
  }

  /// Parses one reply, which must end with the last chunk.
  private func parse(_ wire: ByteBuffer, chunkSize: Int) throws -> RESPValue {
    var rest = wire
    var parser = RESPParser()
    var reply: RESPValue?
    while reply == nil, rest.readableBytes > 0,
      let chunk = rest.readSlice(length: min(chunkSize, rest.readableBytes))
    {
      // A copy, since slices of one buffer could be joined for free.
      parser.append(ByteBuffer(bytes: chunk.readableBytesView))
      reply = try parser.next()
      if reply == nil, parser.isBetweenValues { Issue.record("a partial reply is not reported") }
    }
    #expect(rest.readableBytes == 0 && parser.isBetweenValues)
    return try #require(reply)
  }
}
