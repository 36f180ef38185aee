import NIOCore
import Redis
import Testing

@Suite struct RESPEncoderTests {
  @Test(arguments: Sample.all.filter(\.isCanonical))
  func encodesEveryType(sample: Sample) {
    var buffer = ByteBuffer()
    buffer.writeRESP(sample.value)
    #expect(String(buffer: buffer) == sample.wire)
  }

  @Test(
    arguments: [
      (.null, "$-1\r\n"), (.boolean(true), ":1\r\n"), (.boolean(false), ":0\r\n"),
      (.double(1.5), "$3\r\n1.5\r\n"), (.bigNumber("12"), "$2\r\n12\r\n"),
      (.map([RESPMapEntry(key: "a", value: .null)]), "*2\r\n$1\r\na\r\n$-1\r\n"),
      (.set([1]), "*1\r\n:1\r\n"), (.push([1]), "*1\r\n:1\r\n"),
      (.verbatim(.text, ByteBuffer(string: "a")), "$1\r\na\r\n"),
      (.bulkError(ByteBuffer(string: "ERR a\r\nb")), "-ERR a  b\r\n"),
    ] as [(RESPValue, String)])
  func encodesEveryTypeInRESP2(value: RESPValue, wire: String) {
    var buffer = ByteBuffer()
    buffer.writeRESP(value, version: .two)
    #expect(String(buffer: buffer) == wire)
  }

  @Test func lineBreaksCannotEndALineEarly() {
    var buffer = ByteBuffer()
    buffer.writeRESP(.simpleString("a\r\n:1\r\n"))
    #expect(String(buffer: buffer) == "+a  :1  \r\n")
  }

  @Test func notANumberHasOneSpelling() {
    var buffer = ByteBuffer()
    buffer.writeRESP(.double(-.nan))
    #expect(String(buffer: buffer) == ",nan\r\n")
  }

  @Test func aCommandIsAnArrayOfBulkStrings() {
    var command = RESPCommand("SET", "key", .bytes(ByteBuffer(bytes: [0xFF, 0])), -12, 0, 10)
    command.append("ä")
    var buffer = ByteBuffer()
    command.write(into: &buffer)
    var expected = ByteBuffer(string: "*7\r\n$3\r\nSET\r\n$3\r\nkey\r\n$2\r\n")
    expected.writeBytes([0xFF, 0])
    expected.writeString("\r\n$3\r\n-12\r\n$1\r\n0\r\n$2\r\n10\r\n$2\r\nä\r\n")
    #expect(buffer == expected)
    #expect(command.encodedLength == buffer.readableBytes)
    #expect(command.description == "SET (6 arguments)")
  }

  @Test func aCommandMayStartFromAnEncodedPrefix() {
    var prefix = ByteBuffer()
    prefix.writeRESPBulk("EVALSHA")
    prefix.writeRESPBulk("abc")
    var command = RESPCommand("EVALSHA", prefix: prefix, count: 2, capacity: 10)
    command.append(Int64.min)
    var buffer = ByteBuffer()
    command.write(into: &buffer)
    #expect(
      String(buffer: buffer)
        == "*3\r\n$7\r\nEVALSHA\r\n$3\r\nabc\r\n$20\r\n-9223372036854775808\r\n")
  }
}
