import Core
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import ImageRegistry

/// Behavior that `docker-registry` does not show: redirects, delays and invalid responses.
@Suite struct StubRegistryTests {
  private let image = StubImage()

  @Test(arguments: ["127.0.0.1:9/app", "internal.example/app", "localhost/app"])
  func privateAddressesAreBlocked(name: String) async {
    let message = await expectFailure(.blocked, "--private-registries") {
      try await ImageResolver().resolve(name)
    }
    #expect(!message.contains("10.0.0.7"))
  }

  @Test(arguments: ["https://internal.example/x", "http://public.example/x"], [307, 401])
  func redirectsAndRealmsAreGuarded(url: String, status: Int) async throws {
    _ = try await ScriptedServer.responding { _ in
      .init(status: status, headers: ["Location: \(url)", "WWW-Authenticate: Bearer realm=\(url)"])
    } _: { server in
      await expectFailure(.blocked, "--private-registries") {
        try await ImageResolver(listing: server.port).resolve("\(server.address)/app")
      }
    }
  }

  @Test func aRegistryWithoutTLSGetsAdvice() async throws {
    try await withScriptedServer { peer in
      try await peer.write("HTTP/1.1 400 Bad Request\r\n\r\n")
      _ = try? await peer.readHead()
    } _: { port in
      let secure = try #require(RegistrySettings.origin("127.0.0.1:\(port)"))
      let resolver = ImageResolver { $0.privateOrigins = [secure] }
      let advice = "add http://127.0.0.1:\(port) to the chart's value registries.private"
      let message = await expectFailure(.unavailable, advice) {
        try await resolver.resolve("127.0.0.1:\(port)/app")
      }
      #expect(message.contains("remove its entry without http://"))
    }
  }

  @Test func theTargetOfARedirectGetsNoCredentials() async throws {
    try await ScriptedServer.responding { request in
      // Like a gateway that redirects to another registry, which has its own tokens.
      if request.target.hasPrefix("/token") { return .init(body: #"{"token": "anonymous"}"#) }
      if request.authorization == "Bearer anonymous" { return image.reply(to: request) }
      return .init(status: 401, headers: [#"WWW-Authenticate: Bearer realm="/token""#])
    } _: { other in
      try await ScriptedServer.responding { request in
        if request.target.contains("/blobs/") {
          return .init(status: 307, headers: ["Location: http://\(other.address)/blobs/?signed"])
        }
        if request.authorization != nil { return image.reply(to: request) }
        return .init(status: 401, headers: ["WWW-Authenticate: Basic"])
      } _: { server in
        let found = try await ImageResolver(listing: server.port, other.port)
          .resolve("\(server.address)/app", .init(server.address, "secret"))
        #expect(found.configuration.arguments == ["serve"])
        #expect(other.requests.map(\.authorization) == [nil, nil, "Bearer anonymous"])
      }
    }
  }

  @Test func aLookUpContinuesAfterItsCallerTimesOut() async throws {
    let isOpen = Observed(false)
    try await ScriptedServer.responding { request in
      try await isOpen.first { $0 ? () : nil }
      return image.reply(to: request)
    } _: { server in
      let resolver = ImageResolver(listing: server.port)
      let name = "\(server.address)/app@\(image.digest)"
      for _ in 1...3 {
        await expectFailure(.timeout, "retry") { try await resolver.resolve(name, timeout: .zero) }
      }
      isOpen.update { $0 = true }
      try await waitUntil("the configuration is requested") { server.requests.count == 2 }
      for _ in 1...2 {
        let found = try await resolver.resolve(name)
        #expect(found.digest == image.digest)
      }
      #expect(server.requests.count == 2)
    }
  }

  @Test func busyTenantsCannotUseUpAllLookUps() async throws {
    let isOpen = Observed(false)
    try await ScriptedServer.responding { request in
      if request.target.contains("slow") { try await isOpen.first { $0 ? () : nil } }
      return image.reply(to: request)
    } _: { server in
      defer { isOpen.update { $0 = true } }
      let resolver = ImageResolver(listing: server.port)
      let name = "\(server.address)/app"
      for (tenant, count) in [("default", ImageResolver.maximumFlightsPerTenant), ("second", 32)] {
        for tag in 1...count {
          _ = try? await resolver.resolve("\(name):slow\(tag)", tenant: tenant, timeout: .zero)
        }
      }
      await expectFailure(.timeout, "too many") { try await resolver.resolve(name) }
      let found = try await resolver.resolve(name, tenant: "other")
      #expect(found.digest == image.digest)
    }
  }

  /// Answers with a private address. Names that start with `slow` wait until it is opened.
  private struct SlowResolver: NameResolver {
    let isOpen = Observed(false)
    let waiting = Observed(0)

    func addresses(of name: String, on eventLoop: any EventLoop) -> EventLoopFuture<[IPAddress]> {
      eventLoop.makeFutureWithTask {
        if name.hasPrefix("slow") {
          waiting.update { $0 += 1 }
          try await isOpen.first { $0 ? () : nil }
        }
        return [try #require(IPAddress("10.0.0.7"))]
      }
    }
  }

  @Test func aTenantsSlowNamesTakeHalfOfTheResolversThreads() async throws {
    let names = SlowResolver()
    defer { names.isOpen.update { $0 = true } }
    let resolver = ImageResolver { $0.resolver.resolver = names }
    for number in 1...32 {
      _ = try? await resolver.resolve("slow\(number).example/app", timeout: .zero)
    }
    try await names.waiting.first { $0 >= SystemResolver.concurrency / 2 ? () : nil }
    await expectFailure(.blocked, "no public address") {
      try await resolver.resolve("quick.example/app", tenant: "other")
    }
    #expect(names.waiting.current == SystemResolver.concurrency / 2)
  }

  @Test func aTenantsLookUpsWaitForTheirTurn() async throws {
    try await ScriptedServer.responding { request in
      image.reply(to: request)
    } _: { server in
      let resolver = ImageResolver(listing: server.port)
      try await withThrowingDiscardingTaskGroup { group in
        for tag in 1...50 {
          group.addTask {
            let found = try await resolver.resolve("\(server.address)/app:\(tag)")
            #expect(found.digest == image.digest)
          }
        }
      }
    }
  }

  @Test func aFullCacheEvictsFromItsLargestOwner() {
    let cache = BoundedCache<String, Int>(capacity: 3, owner: { String($0.prefix(1)) })
    cache["a"] = 0
    for number in 1...9 { cache["b\(number)"] = number }
    #expect(cache["a"] == 0)
    #expect((1...9).compactMap { cache["b\($0)"] }.count == 2)
  }

  @Test func retriesDoNotReadAManifestAgain() async throws {
    let status = Observed(503)
    try await ScriptedServer.responding { request in
      var reply = image.reply(to: request)
      if request.target.contains("/blobs/") { reply.status = status.current }
      return reply
    } _: { server in
      let resolver = ImageResolver(listing: server.port)
      let name = "\(server.address)/app"
      await expectFailure(.unavailable, "503") { try await resolver.resolve(name) }
      status.update { $0 = 200 }
      for _ in 1...2 {
        let found = try await resolver.resolve(name)
        #expect(found.digest == image.digest)
      }
      #expect(server.requests.map(\.method) == [.HEAD, .GET, .GET, .GET, .HEAD, .GET, .HEAD])
    }
  }

  @Test func aMirrorMayLackAPlatformAndTheDigestHeader() async throws {
    let entries = [("amd64", image.digest), ("arm64", ContentDigest(of: []))].map {
      """
      {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "\($1)",
        "platform": {"os": "linux", "architecture": "\($0)"}}
      """
    }
    let index = #"{"manifests": [\#(entries.joined(separator: ","))]}"#
    try await ScriptedServer.responding { request in
      if request.target.contains("latest") { return .init(body: index) }
      if request.target.contains("\(ContentDigest(of: []))") { return .init(status: 404) }
      return image.reply(to: request)
    } _: { server in
      let found = try await ImageResolver(mirrors: ["*=http://\(server.address)"]).resolve("app")
      #expect(found.digest == ContentDigest(of: Array(index.utf8)))
      #expect(found.configuration.arguments == ["serve"])
    }
  }

  private static let invalidReplies: [(String, ScriptedResponse)] = [
    (
      "does not match", .init(headers: ["Docker-Content-Digest: \(StubImage().digest)"], body: "{}")
    ),
    ("not JSON", .init(body: "private text")),
    ("not a container image", .init(body: #"{"schemaVersion": 1, "name": "private text"}"#)),
    ("status 400", .init(status: 400, body: "private text")),
    ("more than", .init(body: String(repeating: " ", count: (4 << 20) + 1))),
    ("too often", .init(status: 302, headers: ["Location: /again"])),
    ("invalid URL", .init(status: 302, headers: ["Location: ftp://example.com/"])),
  ]

  @Test(arguments: invalidReplies.indices)
  func invalidResponsesAreRefusedAndNotRepeated(index: Int) async throws {
    let (text, reply) = Self.invalidReplies[index]
    try await ScriptedServer.responding { _ in
      reply
    } _: { server in
      let message = await expectFailure(.invalid, text) {
        try await ImageResolver(listing: server.port).resolve("\(server.address)/app")
      }
      #expect(!message.contains("private text"))
    }
  }

  @Test func aTokenMustFitInAHeader() async throws {
    _ = try await ScriptedServer.responding { request in
      request.target.hasPrefix("/token")
        ? .init(body: #"{"token": "two\nlines"}"#)
        : .init(status: 401, headers: [#"WWW-Authenticate: Bearer realm="/token""#])
    } _: { server in
      await expectFailure(.invalid, "no valid token") {
        try await ImageResolver(listing: server.port).resolve("\(server.address)/app")
      }
    }
  }
}
