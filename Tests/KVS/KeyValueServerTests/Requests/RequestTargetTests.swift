import NIOHTTP1
import ObjectStore
import Testing

@testable import KeyValueServer

@Suite struct RequestTargetTests {
  @Test(arguments: [
    ("/a", "a"), ("/a/b", "a/b"), ("/a/b/", "a/b/"), ("//a", "/a"), ("/a//b", "a//b"),
    ("/a%20b", "a b"), ("/a+b", "a+b"), ("/a%2Bb", "a+b"), ("/a%2Fb", "a/b"), ("/a%2fb", "a/b"),
    ("/%C3%BC", "ü"), ("/ü", "ü"), ("/[x]", "[x]"), ("/a%3Fb", "a?b"), ("/a%23b", "a#b"),
    ("/100%25", "100%"), ("/%2525", "%25"), ("/.a", ".a"), ("/...", "..."),
    ("/healthz/", "healthz/"),
    ("/%EF%BF%BD", "\u{FFFD}"), ("http://example.com/a/b", "a/b"), ("HTTP://x:80/a", "a"),
    ("https://example.com//a", "/a"), ("/a=b&c", "a=b&c"), ("/%0A", "\n"),
    ("/a?v=1", "a"), ("/a?", "a"), ("/a/.kvslocks", "a/.kvslocks"),
  ])
  func keysAreThePathDecodedOnce(_ target: String, _ key: String) throws {
    #expect(try RequestTarget(parsing: target) == .key(ObjectKey(key)))
  }

  /// A slash and a combining mark would form a single `Character`.
  @Test(arguments: ["/", "http://x/"], ["\u{301}abc", "\u{FE0F}", "a\u{301}/\u{FE0F}"])
  func combiningMarksDoNotHideSeparators(_ start: String, _ key: String) throws {
    #expect(try RequestTarget(parsing: start + key) == .key(ObjectKey(key)))
  }

  @Test(arguments: [
    "/%", "/%2", "/%zz", "/%G0", "/a%00b", "/%FF", "/%C3", "/.", "/..", "/a/./b", "/a/../b",
    "/%2e%2e/a", "/a/%2E", "/a#b", "/.kvslocks", "/%2Ekvslocks/a", "/\u{FFFD}", "a", "ftp://x/a",
    "/" + String(repeating: "a", count: 1025),
  ])
  func invalidKeysAreRejected(_ target: String) {
    #expect { try RequestTarget(parsing: target) } throws: { error in
      (error as? ErrorResponse)?.status == .badRequest
    }
  }

  @Test func theLockIDIsTheOnlyParameterOfAKey() throws {
    #expect(try RequestTarget.lockID(in: "/a?v=%&ID=x%2By+z&id=2") == "x+y z")
    for target in ["/a", "/ID=1", "/a?", "/a?ID=", "/a?UUID=1"] {
      #expect(try RequestTarget.lockID(in: target) == nil, "\(target)")
    }
    for target in ["/a?ID=1&ID=2", "/a?ID=%", "/a?ID=%FF"] {
      #expect(throws: ErrorResponse.self, "\(target)") { try RequestTarget.lockID(in: target) }
    }
  }

  @Test func theLongestKeyIsAccepted() throws {
    let escaped = "/" + String(repeating: "%61", count: 1024)
    let key = try ObjectKey(String(repeating: "a", count: 1024))
    #expect(try RequestTarget(parsing: escaped) == .key(key))
  }

  @Test func reservedPathsAreNotKeys() throws {
    #expect(try RequestTarget(parsing: "/") == .root(query: nil))
    #expect(try RequestTarget(parsing: "/?") == .root(query: nil))
    #expect(try RequestTarget(parsing: "/?prefix=a") == .root(query: "prefix=a"))
    #expect(try RequestTarget(parsing: "http://example.com") == .root(query: nil))
    #expect(try RequestTarget(parsing: "http://example.com?prefix=") == .root(query: "prefix="))
    #expect(try RequestTarget(parsing: "/healthz") == .health)
    #expect(try RequestTarget(parsing: "/%68ealthz") == .health)
    #expect(try RequestTarget(parsing: "/readyz") == .readiness)
    #expect(try RequestTarget(parsing: "*") == .server)
  }
}
