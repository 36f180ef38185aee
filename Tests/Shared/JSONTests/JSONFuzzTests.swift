import JSON
import TestSupport
import Testing

/// Property tests with seeded random values and corruptions.
@Suite struct JSONFuzzTests {
  @Test func randomValuesRoundTrip() throws {
    var random = SeededRandom(seed: 1)
    for _ in 0..<500 {
      let value = JSONValue.random(depth: 4, using: &random)
      #expect(try JSONValue(parsing: value.encoded) == value)
    }
  }

  @Test func anEncodedDocumentEqualsItsParsedText() throws {
    func ranges(_ node: JSONNode) -> [Range<Int>] {
      [node.rawBytes.indices] + (node.elements + node.members.map(\.value)).flatMap(ranges)
    }
    var random = SeededRandom(seed: 7)
    for _ in 0..<500 {
      let value: JSONValue = [.random(depth: 4, using: &random), .escapedString("a\n")]
      let document = JSONDocument(encoding: value)
      #expect(document.bytes == value.encoded)
      #expect(try JSONValue(document.root) == value)
      #expect(try ranges(document.root) == ranges(JSONDocument(parsing: value.encoded).root))
    }
  }

  @Test func iteratingAgreesWithElementsAndMembers() {
    var random = SeededRandom(seed: 8)
    for _ in 0..<500 {
      let node = JSONDocument(encoding: .random(depth: 2, using: &random)).root
      let elements = node.elements
      #expect(node.elementCount == elements.count)
      #expect(node.firstElements(2).map(\.offset) == elements.prefix(2).map(\.offset))
      #expect(node.sumOfElements { $0.byteCount } == elements.flatMap(\.rawBytes).count)
      #expect(node.containsElement { $0.isNull } == elements.contains { $0.isNull })
      let found = node.containsMember { key, value in key.isString("") && value.isNull }
      #expect(found == node.members.contains { $0.key.isEmpty && $0.value.isNull })
    }
  }

  @Test func corruptInputNeverCrashes() {
    var random = SeededRandom(seed: 2)
    var accepted = 0
    for _ in 0..<3000 {
      var bytes = JSONValue.random(depth: 4, using: &random).encoded
      for _ in 0..<Int.random(in: 1...4, using: &random) where !bytes.isEmpty {
        let index = Int.random(in: 0..<bytes.count, using: &random)
        switch Int.random(in: 0..<3, using: &random) {
        case 0: bytes[index] = UInt8.random(in: 0...255, using: &random)
        case 1: bytes.remove(at: index)
        default: bytes.insert(UInt8.random(in: 0...255, using: &random), at: index)
        }
      }
      // Accepted input must round-trip.
      guard let value = try? JSONValue(parsing: bytes) else { continue }
      accepted += 1
      #expect((try? JSONValue(parsing: value.encoded)) == value)
    }
    #expect(accepted > 0)
  }

  @Test func anEditedDocumentEqualsItsParsedText() throws {
    var random = SeededRandom(seed: 6)
    for _ in 0..<300 {
      var object = JSONObject()
      for _ in 0..<Int.random(in: 0...40, using: &random) {
        object["k\(Int.random(in: 0..<30, using: &random))"] = .random(depth: 2, using: &random)
      }
      let text = [0x20] + JSONValue.object(object).encoded + [0x0A]
      var edits = JSONObjectEdits(try JSONDocument(parsing: text).root)
      for _ in 0..<Int.random(in: 0...8, using: &random) {
        let name = "k\(Int.random(in: 0..<30, using: &random))"
        object[name] = Bool.random(using: &random) ? .random(depth: 2, using: &random) : nil
        if let value = object[name] {
          edits.set(name, to: value.encoded)
        } else {
          edits.remove(name)
        }
      }
      let edited = try edits.appliedAsDocument()
      #expect(try edited.bytes == [0x20] + edits.applied() + [0x0A])
      #expect(try Array(edited.root.rawBytes) == edits.applied())
      #expect(try JSONValue(edited.root) == .object(object))
      #expect(try JSONValue(parsing: edited.bytes) == .object(object))
    }
  }

  @Test func randomBytesNeverCrash() {
    var random = SeededRandom(seed: 3)
    let alphabet = Array(#"{}[]",:\u0123eE+-.truefalsn "#.utf8) + [0x00, 0x80, 0xFF]
    for _ in 0..<5000 {
      let length = Int.random(in: 0...60, using: &random)
      let bytes = (0..<length).map { _ in alphabet.randomElement(using: &random) ?? 0 }
      if let document = try? JSONDocument(parsing: bytes) {
        #expect((try? JSONDocument(parsing: Array(document.root.rawBytes))) != nil)
      }
    }
  }
}

extension JSONValue {
  static func random(depth: Int, using random: inout SeededRandom) -> JSONValue {
    switch Int.random(in: 0..<(depth == 0 ? 4 : 6), using: &random) {
    case 0: return .null
    case 1: return .bool(Bool.random(using: &random))
    case 2: return .number("\(Int.random(in: -999...999, using: &random)).25e1")
    case 3: return .string(text(using: &random))
    case 4:
      let count = Int.random(in: 0...4, using: &random)
      return .array((0..<count).map { _ in self.random(depth: depth - 1, using: &random) })
    default:
      var object = JSONObject()
      for _ in 0..<Int.random(in: 0...4, using: &random) {
        object[text(using: &random)] = self.random(depth: depth - 1, using: &random)
      }
      return .object(object)
    }
  }

  private static func text(using random: inout SeededRandom) -> String {
    let scalars: [Unicode.Scalar] = ["a", "\"", "\\", "\n", "\u{0}", "é", "😀", "/", "~", "\u{7F}"]
    var text = ""
    for _ in 0..<Int.random(in: 0...6, using: &random) {
      text.unicodeScalars.append(scalars.randomElement(using: &random) ?? "x")
    }
    return text
  }
}
