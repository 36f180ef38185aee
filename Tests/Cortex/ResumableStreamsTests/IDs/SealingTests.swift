import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct SealingTests {
  private static let entry = Entry(number: 3, payload: Array("hello".utf8))
  private let cipher = Self.cipher(stream: 1, owner: "ann")

  private static func cipher(stream seed: UInt64, owner: String) -> StreamCipher {
    var random = SeededRandom(seed: seed)
    return StreamCipher(.random(using: &random), owner: owner)
  }

  @Test(arguments: [0, 1, 15, 16, 17, 1000, 100_000], [Entry.Kind.event, .end, .abandoned])
  func sealedEntriesRoundTrip(length: Int, kind: Entry.Kind) throws {
    let payload = (0..<length).map { UInt8(truncatingIfNeeded: $0) }
    let entry = Entry(number: 3, kind: kind, payload: payload)
    let sealed = try #require(cipher.seal(entry))
    #expect(sealed.count == length + StreamCipher.overhead)
    #expect(cipher.open(sealed, number: 3) == entry)
  }

  @Test func modifiedEntriesAreRejected() throws {
    let sealed = try #require(cipher.seal(Self.entry))
    for index in sealed.indices {
      for bit in 0..<8 {
        var bytes = sealed
        bytes[index] ^= 1 << bit
        #expect(cipher.open(bytes, number: 3) == nil)
      }
    }
    for length in 0..<sealed.count {
      #expect(cipher.open(Array(sealed.prefix(length)), number: 3) == nil)
    }
  }

  @Test func movedOrForeignEntriesAreRejected() throws {
    let sealed = try #require(cipher.seal(Self.entry))
    for number in [0, 2, 4, UInt32.max] { #expect(cipher.open(sealed, number: number) == nil) }
    #expect(Self.cipher(stream: 1, owner: "bob").open(sealed, number: 3) == nil)
    #expect(Self.cipher(stream: 2, owner: "ann").open(sealed, number: 3) == nil)
  }

  @Test func theSameTextIsSealedDifferentlyEachTime() throws {
    let texts = try (1...100).map { number in
      try #require(cipher.seal(Entry(number: number, payload: Self.entry.payload)))
    }
    #expect(Set(texts).count == 100)
  }

  @Test func ownerTagsDependOnTheStream() {
    #expect(cipher.owner == Self.cipher(stream: 1, owner: "ann").owner)
    #expect(cipher.owner != Self.cipher(stream: 1, owner: "bob").owner)
    #expect(cipher.owner != Self.cipher(stream: 2, owner: "ann").owner)
    #expect(Self.cipher(stream: 1, owner: "").owner.bytes.count == 16)
  }
}
