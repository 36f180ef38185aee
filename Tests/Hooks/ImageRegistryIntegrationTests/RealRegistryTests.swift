import Core
import Crypto
import FoundationEssentials
import HTTPClient
import ImageRegistry
import JSON
import LocalServers
import TestSupport
import Testing

/// Look-ups in `docker-registry`.
@Suite struct RealRegistryTests {
  private let run: JSONValue = ["Entrypoint": ["/app"], "Cmd": ["-v"], "StopSignal": "SIGQUIT"]

  @Test(arguments: RegistryServer.Format.allCases)
  func manifestsAndIndexesAreRead(format: RegistryServer.Format) async throws {
    try await withLocalProcesses { processes in
      let registry = try await RegistryServer(in: processes)
      var images = [try await registry.push("app", tag: "one", run: run, format: format)]
      for platform in ["unknown/unknown", "windows/amd64", "linux/s390x", "linux/arm64"] {
        let run: JSONValue = platform == "linux/arm64" ? run : ["Cmd": [.string(platform)]]
        images.insert(
          try await registry.push("app", run: run, platform: platform, format: format), at: 0)
      }
      let index = try await registry.push("app", tag: "all", index: images, format: format)
      let resolver = ImageResolver(listing: registry.port)
      for (tag, descriptor) in [("one", images[4]), ("all", index)] {
        let digest = try #require(descriptor["digest"]?.string)
        for name in ["app:\(tag)", "app:ignored@\(digest)"] {
          let image = try await resolver.resolve("\(registry.address)/\(name)")
          #expect(image.digest.description == digest)
          #expect(image.configuration.entrypoint == ["/app"])
          #expect(image.configuration.arguments == ["-v"])
          #expect(image.configuration.stopSignal == "SIGQUIT")
        }
      }
      try await registry.push("app", tag: "rare", index: Array(images[1...3]), format: format)
      let rare = try await resolver.resolve("\(registry.address)/app:rare")
      #expect(rare.configuration.arguments == ["linux/s390x"])
    }
  }

  @Test func unusableImagesAreExplained() async throws {
    try await withLocalProcesses { processes in
      let registry = try await RegistryServer(in: processes)
      let amd64 = try await registry.push("app", run: run)
      let arm64 = try await registry.push("app", run: ["Cmd": ["x"]], platform: "linux/arm64")
      let windows = try await registry.push("app", tag: "w", run: run, platform: "windows/amd64")
      try await registry.push("app", tag: "mixed", index: [amd64, arm64])
      try await registry.push("app", tag: "windows", index: [windows])
      let resolver = ImageResolver(listing: registry.port)
      let app = "\(registry.address)/app"
      await expectFailure(.invalid, "differs") { try await resolver.resolve("\(app):mixed") }
      await expectFailure(.invalid, "not for Linux") { try await resolver.resolve("\(app):w") }
      await expectFailure(.invalid, "not for Linux") {
        try await resolver.resolve("\(app):windows")
      }
      await expectFailure(.notFound, "404") { try await resolver.resolve("\(app):missing") }
    }
  }

  @Test func aPushIsSeenAtOnceAndAnOutageIsBridged() async throws {
    try await withLocalProcesses { processes in
      let registry = try await RegistryServer(in: processes)
      let resolver = ImageResolver(listing: registry.port)
      let name = "\(registry.address)/app"
      for version in ["1", "2"] {
        try await registry.push("app", tag: "latest", run: ["Cmd": [.string(version)]])
        let image = try await resolver.resolve(name)
        #expect(image.configuration.arguments == [version] && image.staleReason == nil)
      }
      try await registry.process.suspend()
      let slow = try await resolver.resolve(name, timeout: .milliseconds(50))
      #expect(slow.configuration.arguments == ["2"] && slow.staleReason?.kind == .timeout)
      try await registry.process.kill()
      let down = try await resolver.resolve(name)
      #expect(down.configuration.arguments == ["2"] && down.staleReason?.kind == .unavailable)
      await expectFailure(.unavailable, "egress") { try await resolver.resolve("\(name):other") }
    }
  }

  @Test func mirrorsAreTriedInOrder() async throws {
    try await withLocalProcesses { processes in
      let registry = try await RegistryServer(in: processes)
      try await registry.push("library/app", tag: "1", run: run)
      let dead = "*=http://127.0.0.1:\(try FreePort.next())"
      let mirrored = ImageResolver(mirrors: [dead, "*=http://\(registry.address)"])
      #expect(try await mirrored.resolve("app:1").configuration.entrypoint == ["/app"])
      try await registry.process.line(containing: "/v2/library/app/manifests/1?ns=docker.io")
      let message = await expectFailure(.unavailable, "404") { try await mirrored.resolve("app:2") }
      #expect(message.contains("registry-1.docker.io"))

      let direct = ImageResolver(listing: registry.port, mirrors: [dead])
      let image = try await direct.resolve("\(registry.address)/library/app:1")
      #expect(image.configuration.entrypoint == ["/app"])
    }
  }

  @Test func resultsAreNotSharedBetweenPasswords() async throws {
    try await withLocalProcesses { processes in
      let pushed = try await RegistryServer(in: processes).push("app", tag: "1", run: run)
      let registry = try await RegistryServer(
        in: processes, authentication: RegistryServer.passwordSettings(in: processes))
      let resolver = ImageResolver(listing: registry.port)
      for version in [":1", "@\(pushed["digest"]?.string ?? "")"] {
        let name = "\(registry.address)/app\(version)"
        let image = try await resolver.resolve(name, .init(registry.address, "expired", "secret"))
        #expect(image.configuration.entrypoint == ["/app"])
        await expectFailure(.denied, "--read-pull-secrets") { try await resolver.resolve(name) }
        await expectFailure(.denied, "do not allow") {
          try await resolver.resolve(name, .init(registry.address, "expired"))
        }
      }
    }
  }

  @Test func aTokenIsRequestedOnceAndReused() async throws {
    try await withLocalProcesses { processes in
      try await RegistryServer(in: processes).push("app", tag: "1", run: run)
      let issuer = try TestCertificates(directory: processes.newDirectory("issuer"))
      let token = try Self.token(signedBy: issuer)
      try await ScriptedServer.responding { request in
        request.authorization == "Basic cmVhZGVyOnNlY3JldA=="
          ? .init(body: #"{"access_token": "\#(token)"}"#) : .init(status: 401)
      } _: { realm in
        let settings: JSONValue = [
          "realm": .string("http://\(realm.address)/token"), "service": "the registry",
          "issuer": "test", "rootcertbundle": .string(issuer.authorityPath),
        ]
        let registry = try await RegistryServer(in: processes, authentication: ["token": settings])
        let name = "\(registry.address)/app:1"
        let keyring = try RegistryKeyring(registry.address, "secret")
        await expectFailure(.blocked, "add http://\(realm.address) to the chart's value") {
          try await ImageResolver(listing: registry.port).resolve(name, keyring)
        }
        let resolver = ImageResolver(listing: registry.port, realm.port)
        for _ in 1...2 {
          let found = try await resolver.resolve(name, keyring)
          #expect(found.configuration.entrypoint == ["/app"])
        }
        #expect(
          realm.requests.map(\.target) == [
            "/token?scope=repository%3Aapp%3Apull&service=the%20registry"
          ])
        await expectFailure(.denied, "--registry-config") { try await resolver.resolve(name) }
      }
    }
  }

  @Test func httpsUsesTheCAFileAndTheProxy() async throws {
    try await withLocalProcesses { processes in
      try await RegistryServer(in: processes).push("app", tag: "1", run: run)
      let certificates = try TestCertificates(directory: processes.newDirectory("tls"))
      let registry = try await RegistryServer(in: processes, certificates: certificates)
      let host = "localhost:\(registry.port)"
      let listed = [try #require(RegistrySettings.origin(host))]
      await expectFailure(.unavailable, "--registry-ca-file") {
        try await ImageResolver { $0.privateOrigins = listed }.resolve("\(host)/app:1")
      }
      try await ConnectProxy.with { proxy in
        let open = "93.184.216.34"
        for (isListed, addresses) in [
          (true, []), (false, [open]), (false, []), (false, ["10.0.0.7", open]),
        ] {
          let resolver = ImageResolver {
            $0.tls = RegistrySettings.tls(trusting: certificates.authorityPath)
            $0.proxies = HTTPProxy("http://127.0.0.1:\(proxy.port)").map { ProxyRules($0) }
            $0.privateOrigins = isListed ? listed : []
            // The proxy leads every address to this machine.
            $0.resolver.resolver = ScriptedResolver(["localhost": [addresses]])
          }
          let found = try await resolver.resolve("\(host)/app:1")
          #expect(found.configuration.entrypoint == ["/app"])
        }
        // One connection each. A host that also has a private address is reached at its public one.
        let targets = proxy.requests.map { String($0.split(separator: " ")[1]) }
        #expect(targets == [host, host, host, "\(open):\(registry.port)"])
      }
    }
  }

  /// Returns a JSON Web Token that allows pulling `app`.
  private static func token(signedBy issuer: TestCertificates) throws -> String {
    func encode(_ bytes: some Sequence<UInt8>) -> String {
      Data(bytes).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
        .replacing("=", with: "")
    }
    let pair = try issuer.issue(commonName: "token")
    let certificate = pair.certificate.split(separator: "\n").dropFirst().dropLast().joined()
    let header: JSONValue = ["typ": "JWT", "alg": "ES256", "x5c": [.string(certificate)]]
    let claims: JSONValue = [
      "iss": "test", "aud": "the registry", "exp": 9_999_999_999,
      "access": [["type": "repository", "name": "app", "actions": ["pull"]]],
    ]
    let text = "\(encode(header.encoded)).\(encode(claims.encoded))"
    let signature = try P256.Signing.PrivateKey(pemRepresentation: pair.key)
      .signature(for: Array(text.utf8))
    return "\(text).\(encode(signature.rawRepresentation))"
  }
}
