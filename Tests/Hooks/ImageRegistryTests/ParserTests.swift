import JSON
import TestSupport
import Testing

@testable import ImageRegistry

@Suite struct ParserTests {
  private static let digest = "sha256:" + String(repeating: "ab", count: 32)

  @Test(arguments: [
    ("busybox", "docker.io/library/busybox:latest"),
    ("busybox:1.36", "docker.io/library/busybox:1.36"),
    ("index.docker.io/busybox", "docker.io/library/busybox:latest"),
    ("grafana/loki:V3_x-1", "docker.io/grafana/loki:V3_x-1"),
    ("localhost:5000", "docker.io/library/localhost:5000"),
    ("localhost/app", "localhost/app:latest"), ("Registry/app", "REGISTRY/app:latest"),
    ("registry:5000/a/b__c--d.e", "registry:5000/a/b__c--d.e:latest"),
    ("[::1]:5000/app:1", "[::1]:5000/app:1"),
    ("ghcr.io/a/b:1@\(digest)", "ghcr.io/a/b@\(digest)"),
  ])
  func referencesAreNormalized(text: String, normalized: String) throws {
    #expect(try ImageReference(text).description == normalized)
    #expect(try ImageReference(normalized).description == normalized)
  }

  @Test(arguments: [
    "", "App", "app:", "app:-1", "a//b", "a/", "/a", "a.io/../b", "a.io/b?c", "a.io?x/b",
    "a.io/b c",
    "https://a.io/b", "user@a.io/b", "a.io:0/b", "a.io:x/b", "app@sha256:12", "app@", "app\n", "é",
    String(repeating: "a", count: 256),
  ])
  func invalidReferencesAreRefused(text: String) {
    #expect(throws: RegistryError.self) { try ImageReference(text) }
  }

  @Test func challengesAreParsed() {
    let parsed = AuthenticationChallenge.parse(
      #"Negotiate, Basic realm="a \"b\"", BEARER Realm = "https://t/x",service=s,scope="r:a:pull,push""#
    )
    #expect(parsed.map(\.scheme) == ["negotiate", "basic", "bearer"])
    #expect(
      parsed.map(\.parameters) == [
        [:], ["realm": #"a "b""#],
        ["realm": "https://t/x", "service": "s", "scope": "r:a:pull,push"],
      ])
    #expect(AuthenticationChallenge.parse(#"Bearer realm="open"#).map(\.parameters) == [[:]])
  }

  @Test func quotedValuesSurviveARoundTrip() {
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(500, soaking: 100_000) {
      let value = String((0..<12).compactMap { _ in #"a=, "\é"#.randomElement(using: &random) })
      let quoted = value.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
      let parsed = AuthenticationChallenge.parse("Bearer realm=\"\(quoted)\", a=b")
      #expect(parsed.map(\.parameters) == [["realm": value, "a": "b"]])
    }
  }

  @Test func mutatedInputIsRefusedOrWellFormed() {
    var random = SeededRandom(seed: 2)
    func mutate(_ text: String) -> [UInt8] {
      var bytes = Array(text.utf8)
      for _ in 0..<2 {
        bytes[Int.random(in: bytes.indices, using: &random)] = .random(in: 9...130, using: &random)
      }
      return bytes
    }
    let image = StubImage()
    for _ in 0..<Soak.size(300, soaking: 100_000) {
      let header = String(decoding: mutate(#"Bearer realm="a\"b",c=d, Basic"#), as: UTF8.self)
      #expect(AuthenticationChallenge.parse(header).allSatisfy { !$0.scheme.isEmpty })
      let name = String(decoding: mutate("a.io:5000/team/app:v1"), as: UTF8.self)
      if let reference = try? ImageReference(name) {
        #expect((try? ImageReference("\(reference)")) == reference, "\(name)")
        #expect(!"\(reference)".contains { $0.isWhitespace || "?#%\\".contains($0) })
      }
      if case .manifest(let blob) = try? ImageDocument(parsing: mutate(image.manifest)) {
        #expect(blob.description.count == 71)
      }
      if case .configuration(let run) = try? ImageDocument(parsing: mutate(image.configuration)) {
        #expect(run.entrypoint.isEmpty)
      }
    }
  }

  /// The examples of the Kubernetes documentation, and the spellings of Docker Hub.
  @Test(arguments: [
    ("*.kubernetes.io", "abc.kubernetes.io/a", true), ("*.kubernetes.io", "kubernetes.io/a", false),
    ("*.kubernetes.io", "abc.def.kubernetes.io/a", false),
    ("prefix.*.io", "prefix.kubernetes.io/a", true),
    ("*-good.kubernetes.io", "prefix-good.kubernetes.io/a", true),
    ("my.io/images", "my.io/images/app", true), ("my.io/images", "my.io/other", false),
    ("my.io", "my.io:5000/a", false), ("http://my.io:5000/v2/", "my.io:5000/a", true),
    ("https://index.docker.io/v1/", "busybox", true), ("docker.io", "team/app", true),
    ("https://index.docker.io/v1/", "quay.io/a", false), ("[::1]:5000", "[::1]:5000/a", true),
  ])
  func passwordsAreMatchedAsByTheKubelet(key: String, image: String, matches: Bool) throws {
    let image = try ImageReference(image)
    let found = try RegistryKeyring(key, "secret")
      .authorizations(registry: image.registry, repository: image.repository)
    #expect(found == (matches ? ["Basic cmVhZGVyOnNlY3JldA=="] : []))
  }

  @Test func theMostSpecificPasswordComesFirst() throws {
    let file: JSONValue = [
      "auths": [
        "*.io": ["auth": "YTox"], "my.io": ["auth": "YjoyMg"], "my.io/team": ["auth": "Yzoz"],
        "my.*": [:],
      ]
    ]
    let found = try RegistryKeyring(parsing: file.encoded)
      .authorizations(registry: "my.io", repository: "team/app")
    #expect(found == ["Basic Yzoz", "Basic YjoyMg==", "Basic YTox"])
  }

  @Test func mirrorsComeBeforeTheRegistry() throws {
    var settings = RegistrySettings()
    settings.mirrors = [
      "*=http://all:5000", "docker.io=https://hub/v2/proxy", "docker.io=https://b/c",
    ]
    .compactMap { RegistrySettings.Mirror($0) }
    func urls(_ image: String) throws -> [String] {
      try settings.endpoints(for: ImageReference(image)).map { "\($0.origin)\($0.path)\($0.query)" }
    }
    #expect(
      try urls("a/b") == [
        "https://hub/v2/proxy/a/b?ns=docker.io", "https://b/c/v2/a/b?ns=docker.io",
        "https://registry-1.docker.io/v2/a/b",
      ])
    #expect(try urls("q.io:8/a") == ["http://all:5000/v2/a?ns=q.io%3A8", "https://q.io:8/v2/a"])
  }

  @Test func theCacheEvictsAnEntryWhenItIsFull() {
    let cache = BoundedCache<Int, Int>(capacity: 2)
    for key in [1, 2] { cache[key] = key }
    #expect(cache[1] == 1)
    cache[3] = 3
    #expect([cache[1], cache[2], cache[3]] == [1, nil, 3])
  }
}
