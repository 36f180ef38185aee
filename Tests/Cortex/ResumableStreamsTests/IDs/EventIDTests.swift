import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct EventIDTests {
  private static func ids(_ seed: UInt64) -> (StreamSecret, EventIDEncoder) {
    var random = SeededRandom(seed: seed)
    let secret = StreamSecret.random(using: &random)
    return (secret, EventIDEncoder(secret))
  }

  @Test func idsRoundTrip() throws {
    for (seed, number) in [0, 1, 2, 255, 256, 65_536, UInt32.max].enumerated() {
      let (secret, ids) = Self.ids(UInt64(seed))
      let text = ids.id(number)
      let id = try #require(EventID(text))
      #expect(id.number == number)
      #expect(id.secret == secret)
    }
  }

  @Test func idsFitInHeadersAndLines() {
    let (_, ids) = Self.ids(1)
    for number in 0..<1000 as Range<UInt32> {
      let text = ids.id(number)
      #expect(text.utf8.count == EventID.length)
      #expect(
        text.utf8.allSatisfy { byte in
          (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
            || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
            || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_")
        })
    }
  }

  @Test func anIDWithOneChangedCharacterIsRejected() {
    let (_, ids) = Self.ids(2)
    let text = Array(ids.id(7).utf8)
    let alphabet = Array("ABCXYZabcxyz0189-_=+/ \n".utf8)
    for index in text.indices {
      let isRefused = alphabet.filter { $0 != text[index] }.allSatisfy { character in
        var changed = text
        changed[index] = character
        return EventID(String(decoding: changed, as: UTF8.self)) == nil
      }
      #expect(isRefused, "\(index)")
    }
  }

  @Test func arbitraryStringsAreRejected() {
    var random = SeededRandom(seed: 3)
    let (_, ids) = Self.ids(3)
    let id = ids.id(1)
    var texts = ["", "0", "evt_42", id + "=", id + id, String(id.dropLast()), " " + id, "\u{0}"]
    texts.append(String(repeating: "é", count: EventID.length / 2))
    for _ in 0..<Soak.size(1000, soaking: 5000) {
      let length =
        Bool.random(using: &random) ? EventID.length : Int.random(in: 0..<200, using: &random)
      let bytes = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
      texts.append(String(decoding: bytes, as: UTF8.self))
      // Valid length, alphabet and version, but a random number and checksum.
      let wellFormed = (0..<57).map { index in
        index == 0 ? EventID.version : UInt8.random(in: 0...255, using: &random)
      }
      texts.append(wellFormed.base64URL)
    }
    #expect(texts.allSatisfy { EventID($0) == nil })
  }

  @Test func splicedIDsAreRejected() {
    let (_, one) = Self.ids(4)
    let (_, other) = Self.ids(5)
    let (first, second) = (one.id(1), other.id(2))
    for length in 1..<EventID.length {
      let mixed = String(first.prefix(length) + second.dropFirst(length))
      // Both IDs start with the version, so a short prefix changes nothing.
      if mixed != second, mixed != one.id(2) { #expect(EventID(mixed) == nil) }
    }
    // The checksum covers the event number.
    #expect(EventID(String(one.id(1).prefix(68) + one.id(2).suffix(8))) == nil)
  }

  @Test func descriptionsOmitTheSecret() throws {
    let (secret, ids) = Self.ids(6)
    let text = ids.id(9)
    let id = try #require(EventID(text))
    var dumped = ""
    dump(id, to: &dumped)
    for shown in ["\(id)", "\(secret)", "\(id.secret)", String(reflecting: id), dumped] {
      #expect(!shown.contains(text.prefix(20)))
      #expect(!shown.contains("\(secret.key[0]), \(secret.key[1])"))
    }
  }

  @Test func theNameInTheStoreIsNotInTheID() {
    let (secret, ids) = Self.ids(7)
    let name = StreamCipher(secret, owner: "ann").name
    #expect(!ids.id(9).contains(name.text))
    #expect(!name.text.contains(secret.identifier.base64URL))
  }

  @Test func base64HasOneTextForEachValue() {
    for first in 0..<256 {
      let bytes = [UInt8(first), UInt8(255 - first), 0x5A]
      #expect([UInt8](base64URL: bytes.base64URL) == bytes)
    }
    #expect(([0xFB, 0xFF, 0xBF] as [UInt8]).base64URL == "-_-_")
    #expect(Array("Man".utf8).base64URL == "TWFu")
    #expect([UInt8](base64URL: "TWF") == nil)
    #expect([UInt8](base64URL: "TW==") == nil)
    #expect([UInt8](base64URL: "TW+/") == nil)
    for text in ["TQ==", "TWE=", "====", "TWFu====", "TWF\n", "TW u", "TWé"] {
      #expect([UInt8](base64URL: text) == nil)
    }
  }
}
