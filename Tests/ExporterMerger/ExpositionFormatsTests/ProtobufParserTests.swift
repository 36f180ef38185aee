import ExpositionFormats
import Testing

@Suite struct ProtobufParserTests {
  private func error(_ bytes: [UInt8]) -> ExpositionError? {
    #expect(throws: ExpositionError.self) { try Exposition(parsing: bytes, format: .protobuf) }
  }

  @Test func errorNamesTheFamily() throws {
    let whole = try Fixture(name: "native.pb").bytes()
    #expect(error(Array(whole.dropLast()))?.location == .family(5))
    #expect(error(whole + [200])?.location == .family(6))
    #expect(error([2, 0x0A, 9])?.reason == "a message is truncated")
    #expect(error([3, 0x0A, 1, 0xFF])?.reason == "a string is not UTF-8")
    #expect(error([2, 0x18, 9])?.reason == "the name is empty, too long or has a NUL byte")
    #expect(error([3, 0x0A, 1, 0])?.reason == "the name is empty, too long or has a NUL byte")
  }

  @Test func rejectsAValueOfTheWrongType() {
    // Name "a", type histogram, and a gauge of 0.
    let family: [UInt8] = [0x0A, 1, 0x61, 0x18, 4, 0x22, 2, 0x12, 0]
    #expect(
      error([UInt8(family.count)] + family)?.reason
        == "the value of a metric is not of the family's type")
  }

  @Test(arguments: [1, 120, 121, 122, 123, 127, 128, 300])
  func theOrderAndTheLengthOfFieldsDoNotMatter(length: Int) throws {
    let value = String(repeating: "v", count: length)
    let gauge = Message { $0.add(1, 1.5) }
    let reversed = Message {
      $0.add(2, value)
      $0.add(1, "k")
    }
    let repeated = Message {
      $0.add(1, "k")
      $0.add(2, "earlier")
      $0.add(2, value)
    }
    let overwritten = Message {
      $0.add(1, 7.0)
      $0.add(1, 1.5)
    }
    let layouts: [[(UInt64, Message)]] = [
      [(1, .label("k", value)), (2, gauge)], [(2, gauge), (1, .label("k", value))],
      [(1, reversed), (2, gauge)], [(1, repeated), (2, overwritten)],
      [(1, .label("k", value)), (2, Message { $0.add(1, 7.0) }), (2, gauge)],
    ]
    for fields in layouts {
      let metric = Message { for (number, content) in fields { $0.add(number, content) } }
      let text = try rewrite(
        Message.exposition(.family("g", type: 1, metric)), .protobuf, as: NegotiatedFormat(.text))
      #expect(String(decoding: text, as: UTF8.self) == "# TYPE g gauge\ng{k=\"\(value)\"} 1.5\n")
    }
  }

  @Test(arguments: [[0x0A, 1, 0xFF, 0x12, 1, 0x61], [0x0A, 1, 0x61, 0x12, 1, 0xFF]] as [[UInt8]])
  func rejectsALabelThatIsNotUTF8(label: [UInt8]) {
    let metric = Message {
      $0.add(1, label)
      $0.add(2) { $0.add(1, 1.5) }
    }
    #expect(
      error(Message.exposition(.family("g", type: 1, metric)))?.reason == "a string is not UTF-8")
  }

  @Test func countsLinesRatherThanMessages() throws {
    let histogram = Message {
      $0.add(7) {
        $0.add(1, 3)
        $0.add(2, 1.5)
        $0.add(3) {
          $0.add(1, 1)
          $0.add(2, 0.5)
        }
      }
    }
    let bytes = Message.exposition(.family("h", type: 4, histogram, histogram))
    let exposition = try Exposition(parsing: bytes, format: .protobuf)
    #expect(exposition.sampleCount == 4)
    #expect(exposition.duplicates == 4)
  }

  @Test func rejectsExplicitBoundLabels() {
    let bucket = Message {
      $0.add(1, .label("le", "1"))
      $0.add(7) { $0.add(1, 0) }
    }
    #expect(error(Message.exposition(.family("h", type: 4, bucket))) != nil)
    let counter = Message.exposition(
      .family("c", type: 0, .value(2, 1)))
    #expect(error(counter)?.reason == "the value of a metric is not of the family's type")
  }

  @Test func truncatedInputNeverCrashes() throws {
    let whole = try Fixture(name: "native.pb").bytes()
    for count in 0..<whole.count {
      _ = try? Exposition(parsing: Array(whole.prefix(count)), format: .protobuf)
    }
  }
}
