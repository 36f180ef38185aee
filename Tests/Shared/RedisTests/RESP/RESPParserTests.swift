import NIOCore
import Redis
import Testing

@Suite struct RESPParserTests {
  @Test(arguments: Sample.all)
  func parsesEveryType(sample: Sample) throws {
    #expect(try parseAll(sample.wire) == [sample.value])
  }

  @Test(arguments: Sample.all)
  func parsesTheSameWhereverThePiecesAreSplit(sample: Sample) throws {
    let bytes = Array(sample.wire.utf8)
    for split in 0...bytes.count {
      var parser = RESPParser()
      parser.append(ByteBuffer(bytes: bytes[..<split]))
      let earlyReply = try parser.next()
      #expect((earlyReply == nil) == (split < bytes.count))
      parser.append(ByteBuffer(bytes: bytes[split...]))
      let late = try parser.next()
      #expect(earlyReply ?? late == sample.value)
      #expect(try parser.next() == nil)
      #expect(parser.isBetweenValues)
    }
  }

  @Test func parsesAStreamOfValuesByteByByte() throws {
    let wire = Sample.all.map(\.wire).joined()
    var parser = RESPParser()
    var values: [RESPValue] = []
    for byte in wire.utf8 {
      parser.append(ByteBuffer(bytes: [byte]))
      while let value = try parser.next() { values.append(value) }
    }
    #expect(values == Sample.all.map(\.value))
    #expect(parser.isBetweenValues)
  }

  @Test func parsesNotANumber() throws {
    for wire in [",nan\r\n", ",-nan\r\n"] {
      guard case .double(let number) = try parseAll(wire).first else {
        Issue.record("no double")
        continue
      }
      #expect(number.isNaN)
    }
  }

  @Test func discardsAttributesInsideAnArray() throws {
    let wire = "*2\r\n|1\r\n+ttl\r\n:3600\r\n:1\r\n:2\r\n"
    #expect(try parseAll(wire) == [[1, 2]])
  }

  @Test func keepsBinaryPayloads() throws {
    let payload: [UInt8] = [0xFF, 0x00, 0x0D, 0x0A, 0xFE]
    var wire = ByteBuffer()
    wire.writeRESPBulk(ByteBuffer(bytes: payload))
    let value = try #require(try parseAll(wire).first)
    #expect(value.bytes.map { Array($0.readableBytesView) } == payload)
  }

  @Test func accessorsReadBothVersions() throws {
    let two: RESPValue = ["proto", 3, "mode", "standalone"]
    let three = RESPValue.map([RESPMapEntry(key: "proto", value: 3)])
    #expect(two["proto"]?.integer == 3)
    #expect(three["proto"]?.integer == 3)
    #expect(two["mode"]?.string == "standalone")
    #expect(three["mode"] == nil)
    #expect(RESPValue.simpleError("WRONGTYPE no list").errorCode == "WRONGTYPE")
    #expect(RESPValue.bulkError(ByteBuffer(string: "ERR")).errorCode == "ERR")
    #expect(RESPValue.null.isNull)
    #expect(RESPValue("12").integer == 12)
    #expect(RESPValue("x").integer == nil)
  }
}
