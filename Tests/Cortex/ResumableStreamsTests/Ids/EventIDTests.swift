import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct EventIDTests {
  private static func cipher(_ seed: UInt64) -> (StreamSecret, StreamCipher) {
    var random = SeededRandom(seed: seed)
    let secret = StreamSecret.random(using: &random)
    return (secret, StreamCipher(secret))
  }

  @Test func idsComeBackAsWhatTheyWere() throws {
    for (seed, number) in [0, 1, 2, 255, 256, 65_536, UInt32.max].enumerated() {
      let (secret, cipher) = Self.cipher(UInt64(seed))
      let text = cipher.id(number)
      let id = try #require(EventID(text))
      #expect(id.number == number)
      #expect(id.secret == secret)
      #expect(StreamCipher(id.secret).name == cipher.name)
    }
  }

  @Test func idsFitInHeadersAndLines() {
    let (_, cipher) = Self.cipher(1)
    for number in 0..<1000 as Range<UInt32> {
      let text = cipher.id(number)
      #expect(text.utf8.count == EventID.length)
      #expect(
        text.utf8.allSatisfy { byte in
          (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
            || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
            || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_")
        })
    }
  }

  @Test func anIDWithOneOtherCharacterIsNone() {
    let (_, cipher) = Self.cipher(2)
    let text = Array(cipher.id(7).utf8)
    let alphabet = Array("ABCXYZabcxyz0189-_=+/ \n".utf8)
    for place in text.indices {
      let isRefused = alphabet.filter { $0 != text[place] }.allSatisfy { character in
        var changed = text
        changed[place] = character
        return EventID(String(decoding: changed, as: UTF8.self)) == nil
      }
      #expect(isRefused, "\(place)")
    }
  }

  @Test func textsOfAllKindsAreNotIDs() {
    var random = SeededRandom(seed: 3)
    let (_, cipher) = Self.cipher(3)
    let id = cipher.id(1)
    var texts = ["", "0", "evt_42", id + "=", id + id, String(id.dropLast()), " " + id, "\u{0}"]
    texts.append(String(repeating: "é", count: EventID.length / 2))
    for _ in 0..<Soak.size(1000, soaking: 5000) {
      let length =
        Bool.random(using: &random) ? EventID.length : Int.random(in: 0..<200, using: &random)
      let bytes = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
      texts.append(String(decoding: bytes, as: UTF8.self))
      // Well formed, as far as that can be seen.
      let well = (0..<57).map { place in
        place == 0 ? EventID.version : UInt8.random(in: 0...255, using: &random)
      }
      texts.append(Base64URL.encode(well))
    }
    #expect(texts.allSatisfy { EventID($0) == nil })
  }

  @Test func partsOfTwoIDsMakeNone() {
    let (_, one) = Self.cipher(4)
    let (_, other) = Self.cipher(5)
    let (first, second) = (one.id(1), other.id(2))
    for length in 1..<EventID.length {
      let mixed = String(first.prefix(length) + second.dropFirst(length))
      // They begin alike.
      if mixed != second { #expect(EventID(mixed) == nil) }
    }
    // Another number of the same stream needs another check.
    #expect(EventID(String(one.id(1).prefix(66) + one.id(2).suffix(10))) == nil)
  }

  @Test func whatIsShownOfAnIDIsNotTheSecret() throws {
    let (secret, cipher) = Self.cipher(6)
    let text = cipher.id(9)
    let id = try #require(EventID(text))
    var dumped = ""
    dump(id, to: &dumped)
    for shown in ["\(id)", "\(secret)", "\(id.secret)", String(reflecting: id), dumped] {
      #expect(!shown.contains(text.prefix(20)))
      #expect(!shown.contains("\(secret.key[0]), \(secret.key[1])"))
    }
  }

  @Test func theNameInTheStoreIsNotInTheID() {
    let (secret, cipher) = Self.cipher(7)
    let text = cipher.id(9)
    #expect(!text.contains(cipher.name.text))
    #expect(!cipher.name.text.contains(Base64URL.encode(secret.identifier)))
  }

  @Test func base64HasOneTextForEachValue() {
    for first in 0..<256 {
      let bytes = [UInt8(first), UInt8(255 - first), 0x5A]
      #expect(Base64URL.decode(Base64URL.encode(bytes)) == bytes)
    }
    #expect(Base64URL.encode([0xFB, 0xFF, 0xBF]) == "-_-_")
    #expect(Base64URL.encode(Array("Man".utf8)) == "TWFu")
    #expect(Base64URL.decode("TWF") == nil)
    #expect(Base64URL.decode("TW==") == nil)
    #expect(Base64URL.decode("TW+/") == nil)
  }
}
