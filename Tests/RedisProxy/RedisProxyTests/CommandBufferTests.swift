import NIOCore
import TestSupport
import Testing

@testable import RedisProxy

@Suite struct CommandBufferTests {
  /// Removes all available commands, as the router does.
  private func drain(_ input: inout CommandBuffer, into out: inout ByteBuffer) throws {
    while input.count > 0 {
      if input.isStreaming {
        guard var chunk = try input.takeChunk() else { return }
        out.writeBuffer(&chunk)
        if input.isStreaming { return }
        continue
      }
      switch try input.peek() {
      case .incomplete: return
      case .large: input.beginStreaming()
      case .complete(let command):
        var whole = input.take(command)
        out.writeBuffer(&whole)
      }
    }
  }

  @Test func commandsPassUnchangedHoweverTheyAreSplit() throws {
    var random = Random(state: 7)
    for _ in 0..<Soak.size(8, soaking: 40) {
      var sent = ""
      var expected = ""
      for _ in 0..<12 {
        switch random.below(6) {
        case 0:
          sent += "PING  x\r\n"
          expected += InMemoryClient.encode(["PING", "x"])
        case 1: sent += ["\r\n", "*0\r\n", "*-1\r\n"][random.below(3)]
        case 2:
          let large = InMemoryClient.encode(
            ["SET", "a", String(repeating: "\r\n$*", count: 20_000 + random.below(30_000))])
          sent += large
          expected += large
        case 3:
          let many = InMemoryClient.encode(
            ["RPUSH"] + Array(repeating: "INCR x", count: 8_000 + random.below(8_000)))
          sent += many
          expected += many
        default:
          let small = InMemoryClient.encode(["SET", "k\(random.below(9))", ""])
          sent += small
          expected += small
        }
      }
      let bytes = Array(sent.utf8)
      var input = CommandBuffer()
      var out = ByteBuffer()
      var position = 0
      while position < bytes.count {
        let end = min(bytes.count, position + 1 + random.below(random.below(4) == 0 ? 65_536 : 900))
        input.append(ByteBuffer(bytes: bytes[position..<end]))
        position = end
        try drain(&input, into: &out)
      }
      #expect(out == ByteBuffer(string: expected))
      #expect(input.count == 0)
    }
  }

  @Test(arguments: [40, 9_000, 40_000])
  func anEndlessPipelineUsesBoundedMemory(size: Int) throws {
    let command = InMemoryClient.encode(["SET", "k", String(repeating: "v", count: size)])
    let bytes = ByteBuffer(string: String(repeating: command, count: 1 + 2_000_000 / size))
    var input = CommandBuffer()
    var peak = 0
    for _ in 0..<(size < 100 ? 1 : 20) {
      var rest = bytes
      while let chunk = rest.readSlice(length: min(65_536, rest.readableBytes)),
        chunk.readableBytes > 0
      {
        input.append(ByteBuffer(bytes: chunk.readableBytesView))
        while case .complete(let proof) = try input.peek() { _ = input.take(proof) }
        peak = max(peak, input.capacity)
      }
    }
    #expect(peak <= 4 * CommandBuffer.limit)
  }

  @Test func anInlineCommandWaitsForItsLineEnd() throws {
    var input = CommandBuffer()
    input.append(ByteBuffer(string: "SET a 1\nGET a\r\nPING"))
    var out = ByteBuffer()
    try drain(&input, into: &out)
    #expect(
      String(buffer: out) == InMemoryClient.encode(["SET", "a", "1"])
        + InMemoryClient.encode(["GET", "a"]))
    #expect(input.count == 4)
  }
}
