import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct SealingTests {
  private let cipher: StreamCipher
  private let other: StreamCipher

  init() {
    var random = SeededRandom(seed: 11)
    cipher = StreamCipher(.random(using: &random))
    other = StreamCipher(.random(using: &random))
  }

  @Test(arguments: [0, 1, 15, 16, 17, 1000, 100_000])
  func sealedEntriesRoundTrip(length: Int) throws {
    let payload = (0..<length).map { UInt8(truncatingIfNeeded: $0) }
    let owner = cipher.ownerTag(of: "ann")
    let entry = try #require(cipher.seal(.event, payload, number: 3, owner: owner))
    #expect(entry.number == 3)
    #expect(entry.bytes.count == length + StreamCipher.overhead)
    let opened = try #require(cipher.open(entry, owner: owner))
    #expect(opened.kind == .event)
    #expect(opened.payload == payload)
  }

  @Test func modifiedEntriesAreRejected() throws {
    let owner = cipher.ownerTag(of: "ann")
    let entry = try #require(cipher.seal(.event, "hello".utf8, number: 3, owner: owner))
    for index in entry.bytes.indices {
      for bit in 0..<8 {
        var bytes = entry.bytes
        bytes[index] ^= 1 << bit
        #expect(cipher.open(SealedEntry(number: 3, bytes: bytes), owner: owner) == nil)
      }
    }
    for length in 0..<entry.bytes.count {
      let bytes = Array(entry.bytes.prefix(length))
      #expect(cipher.open(SealedEntry(number: 3, bytes: bytes), owner: owner) == nil)
    }
  }

  @Test func movedOrForeignEntriesAreRejected() throws {
    let owner = cipher.ownerTag(of: "ann")
    let entry = try #require(cipher.seal(.event, "hello".utf8, number: 3, owner: owner))
    for number in [0, 2, 4, UInt32.max] {
      #expect(cipher.open(SealedEntry(number: number, bytes: entry.bytes), owner: owner) == nil)
    }
    #expect(cipher.open(entry, owner: cipher.ownerTag(of: "bob")) == nil)
    #expect(other.open(entry, owner: owner) == nil)
    #expect(other.open(entry, owner: other.ownerTag(of: "ann")) == nil)
  }

  @Test func theSameTextIsSealedDifferentlyEachTime() throws {
    let owner = cipher.ownerTag(of: "ann")
    let texts = try (1...100).map { number in
      try #require(
        cipher.seal(.event, "hello".utf8, number: UInt32(number), owner: owner)
      ).bytes
    }
    #expect(Set(texts).count == 100)
  }

  @Test func ownerTagsDependOnTheStream() {
    #expect(cipher.ownerTag(of: "ann") == cipher.ownerTag(of: "ann"))
    #expect(cipher.ownerTag(of: "ann") != cipher.ownerTag(of: "bob"))
    #expect(cipher.ownerTag(of: "ann") != other.ownerTag(of: "ann"))
    #expect(cipher.ownerTag(of: "").bytes.count == 16)
  }
}
