import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct EventIDTests {
  private static func cipher(_ seed: UInt64) -> (StreamSecret, StreamCipher) {
    var random = SeededRandom(seed: seed)
    let secret = StreamSecret.random(using: &random)
    return (secret, StreamCipher(secret))
  }

  @Test func idsRoundTrip() throws {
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

  @Test func anIDWithOneChangedCharacterIsRejected() {
    let (_, cipher) = Self.cipher(2)
    let text = Array(cipher.id(7).utf8)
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
    let (_, cipher) = Self.cipher(3)
    let id = cipher.id(1)
    var texts = ["", "0", "evt_42", id + "=", id + id, String(id.dropLast()), " " + id, "\u{0}"]
    texts.append(String(repeating: "é", count: EventID.length / 2))
    for _ in 0..<Soak.size(1000, soaking: 5000) {
      let length =
        Bool.random(using: &random) ? EventID.length : Int.random(in: 0..<200, using: &random)
      let bytes = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
      texts.append(String(decoding: bytes, as: UTF8.self))
      // Valid length, alphabet and version, but a random HMAC.
      let wellFormed = (0..<57).map { index in
        index == 0 ? EventID.version : UInt8.random(in: 0...255, using: &random)
      }
      texts.append(wellFormed.base64URL)
    }
    #expect(texts.allSatisfy { EventID($0) == nil })
  }

  @Test func splicedIDsAreRejected() {
    let (_, one) = Self.cipher(4)
    let (_, other) = Self.cipher(5)
    let (first, second) = (one.id(1), other.id(2))
    for length in 1..<EventID.length {
      let mixed = String(first.prefix(length) + second.dropFirst(length))
      // Both IDs start with the version, so a short prefix changes nothing.
      if mixed != second { #expect(EventID(mixed) == nil) }
    }
    // The HMAC covers the event number.
    #expect(EventID(String(one.id(1).prefix(66) + one.id(2).suffix(10))) == nil)
  }

  @Test func descriptionsOmitTheSecret() throws {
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
    #expect(!cipher.name.text.contains(secret.identifier.base64URL))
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
