import Core
import HTTPClient
import NIOHTTP1
import TestSupport
import Testing

@testable import ImageRegistry

/// A look-up succeeds wherever the kubelet's pull would.
@Suite struct ToleranceTests {
  private let image = StubImage()

  /// The statuses with which a registry begins, whether the look-up succeeds, and its requests for the tag.
  private static let failures: [([Int], Bool, Int)] = [
    ([429], true, 2), ([408, 429, 408, 429], true, 5), ([429, 429, 429, 429, 429], false, 5),
    ([500], true, 2), ([503, 504], true, 3), ([503, 503], false, 2), ([502], false, 1),
  ]

  @Test(arguments: failures)
  func requestsAreRepeatedAsByContainerd(statuses: [Int], succeeds: Bool, requests: Int)
    async throws
  {
    let pending = Observed(statuses[...])
    try await ScriptedServer.responding { request in
      pending.update { $0.popFirst() }.map { ScriptedResponse(status: $0) }
        ?? image.reply(to: request)
    } _: { server in
      do {
        _ = try await ImageResolver(listing: server.port).resolve("\(server.address)/app")
        #expect(succeeds)
      } catch let error as RegistryError {
        #expect(!succeeds)
        #expect(error.isTemporary)
      }
      #expect(server.requests.count { $0.method == .HEAD } == requests)
    }
  }

  @Test(arguments: [true, false])
  func aLostResponseIsRepeatedOnlyAtTheLastServer(isLast: Bool) {
    for status in [nil, 503] {
      var rule = RetryRule(isLastServer: isLast)
      let repeats = rule.repeats(after: status)
      #expect(repeats == isLast)
    }
  }

  @Test(arguments: [400, 401, 403, 404])
  func noFailureErasesAKnownTag(refusal: Int) async throws {
    let status = Observed(200)
    try await ScriptedServer.responding { request in
      var reply = image.reply(to: request)
      reply.status = status.current
      return reply
    } _: { server in
      let resolver = ImageResolver(listing: server.port)
      var outages: [Bool?] = []
      for next in [200, 429, refusal, 429] {
        status.update { $0 = next }
        outages.append(try await resolver.resolve("\(server.address)/app").staleReason?.isOutage)
      }
      #expect(outages == [nil, true, false, true])
    }
  }

  @Test func aPodThatSelectsAPlatformGetsItsCommand() async throws {
    let images = ["amd64", "arm64", "s390x"].map { ($0, StubImage(#"{"Cmd": ["\#($0)"]}"#)) }
    let entries = images.map {
      """
      {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "\($1.digest)",
        "platform": {"os": "linux", "architecture": "\($0)"}}
      """
    }
    let index = #"{"manifests": [\#(entries.joined(separator: ","))]}"#
    try await ScriptedServer.responding { request in
      let documents = images.flatMap { [$1.manifest, $1.configuration] }
      let document = documents.first {
        request.target.hasSuffix("\(ContentDigest(of: Array($0.utf8)))")
      }
      return .init(body: document ?? index)
    } _: { server in
      let resolver = ImageResolver(listing: server.port)
      let name = "\(server.address)/app"
      for architecture in ["s390x", "amd64"] {
        let found = try await resolver.resolve(name, architecture: architecture)
        #expect(found.configuration.arguments == [architecture])
      }
      #expect(!server.requests.contains { $0.target.hasSuffix("\(images[1].1.digest)") })
      await expectFailure(.invalid, "kubernetes.io/arch") { try await resolver.resolve(name) }
    }
  }

  @Test func aConfigurationCanHaveMegabytes() async throws {
    let label = String(repeating: "x", count: 2 << 20)
    let large = StubImage(#"{"Cmd": ["serve"], "Labels": {"metadata": "\#(label)"}}"#)
    try await ScriptedServer.responding { request in
      large.reply(to: request)
    } _: { server in
      let found = try await ImageResolver(listing: server.port).resolve("\(server.address)/app")
      #expect(found.configuration.arguments == ["serve"])
    }
  }

  @Test(arguments: ["10.0.0.1.", "0xa000001", "10.0.0.0x1", "fe80::a%eth0", "a.localhost.", "."])
  func onlyANameIsLeftToAProxyToResolve(host: String) {
    #expect(!RegistryTransport.isName(host))
    #expect(RegistryTransport.isName("1.registry.example."))
  }

  @Test(arguments: ["internal.example", "127.0.0.1"])
  func aProxyIsNotAskedForAPrivateAddress(host: String) async throws {
    try await ScriptedServer.responding { _ in
      .init(status: 403)
    } _: { proxy in
      let resolver = ImageResolver {
        $0.proxies = HTTPProxy("http://\(proxy.address)").map { ProxyRules($0) }
      }
      await expectFailure(.blocked, "registries.private") {
        try await resolver.resolve("\(host)/app")
      }
      #expect(proxy.requests.isEmpty)
    }
  }
}
