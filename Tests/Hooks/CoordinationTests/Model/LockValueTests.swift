import Coordination
import PodContract
import TestSupport
import Testing

@Suite struct LockValueTests {
  @Test(arguments: [
    ("a/b", "a", "b"), ("a/b/c", "a", "b/c"), ("a//", "a", "/"), ("a/ ", "a", " "),
    ("a/\u{301}x", "a", "\u{301}x"), ("a/\u{301}x/y", "a", "\u{301}x/y"), ("é/鍵", "é", "鍵"),
  ])
  func aKeyIsEverythingAfterTheFirstSlash(text: String, namespace: String, key: String) throws {
    let parsed = try #require(NamespacedKey(parsing: text))
    #expect(parsed == NamespacedKey(namespace: namespace, key: key))
    #expect(Array(parsed.description.utf8) == Array(text.utf8))
  }

  @Test(arguments: ["", "/", "a", "a/", "/b", "//"])
  func aKeyNeedsBothParts(text: String) {
    #expect(NamespacedKey(parsing: text) == nil)
  }

  @Test func keysThatOnlyLookAlikeAreDifferent() {
    let composed = NamespacedKey(namespace: "a", key: "é")
    let decomposed = NamespacedKey(namespace: "a", key: "e\u{301}")
    #expect(composed.key == decomposed.key)
    #expect(composed != decomposed)
    #expect(Set([composed, decomposed, composed]).count == 2)
  }

  @Test func tokensAre128RandomBits() {
    var random = SeededRandom(seed: 1)
    let tokens = Set((0..<1000).map { _ in Token.random(using: &random) })
    #expect(tokens.count == 1000)
    for token in tokens {
      #expect(token.text.utf8.count == 32)
      #expect(token.text.allSatisfy { "0123456789abcdef".contains($0) })
    }
    #expect(Token.random() != Token.random())
  }

  @Test func aTokenShowsAllItsBits() {
    var random = SeededRandom(seed: 2)
    var reference = SeededRandom(seed: 2)
    for _ in 0..<1000 {
      let text = Token.random(using: &random).text
      #expect(UInt64(text.prefix(16), radix: 16) == reference.next())
      #expect(UInt64(text.dropFirst(16), radix: 16) == reference.next())
    }
  }

  @Test func thePublicIDIsAPrefixOfTheDigest() {
    #expect(Token("abc").publicID == "ba7816bf8f01cfea")
    #expect(Token("").publicID == "e3b0c44298fc1c14")
  }

  @Test func errorsNameTheFailedMembersAndReasons() {
    let key = NamespacedKey(namespace: "team", key: "a")
    let failures = [
      StoreError.MemberFailure(member: "r1:6379", reason: "timed out"),
      StoreError.MemberFailure(member: "r2:6379", reason: "refused"),
    ]
    #expect(
      StoreError(.noQuorum, key: key, quorum: 2, members: 3, failures: failures).description
        == "team/a: 2 of 3 members of the store must respond, but r1:6379: timed out; "
        + "r2:6379: refused")
    #expect(
      StoreError(.noQuorum, key: nil, quorum: 1, members: 1).description
        == "the store must respond, but too few did")
    #expect(
      StoreError(.contended, key: key, quorum: 2, members: 3).description
        == "team/a: no client won a majority (concurrent requests, or a stale lock that"
        + " will expire)")
    #expect(
      StoreError(.contended, key: key, quorum: 2, members: 3, failures: [failures[1]])
        .description.hasSuffix("will expire); no response from r2:6379: refused"))
    #expect(
      StoreError(.cancelled, key: key, quorum: 2, members: 3).description
        == "team/a: cancelled before the store responded")
  }
}
