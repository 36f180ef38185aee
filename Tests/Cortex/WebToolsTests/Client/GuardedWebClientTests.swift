import Core
import Gzip
import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport
import Testing
import WebTools

struct GuardedWebClientTests {
  /// Allows 127.0.0.1, where the test servers listen.
  private func client(
    _ names: [String: [[String]]] = [:], allowed: [String] = ["127.0.0.1/32"]
  ) -> (client: GuardedWebClient, resolver: ScriptedResolver) {
    let resolver = ScriptedResolver(names)
    var configuration = GuardedWebClient.Configuration()
    configuration.lookup = GuardedResolver(
      addressGuard: AddressGuard(allowed: allowed.compactMap { AddressRange($0) }),
      resolver: resolver)
    return (
      GuardedWebClient(configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton),
      resolver
    )
  }

  private func address(_ text: String) throws -> WebAddress { try #require(WebAddress(text)) }

  @Test func connectsToTheResolvedAddress() async throws {
    let (client, resolver) = client(["site.test": [["127.0.0.1"]]])
    let head = Mutex("")
    try await withScriptedServer { connection in
      let request = try await connection.readHead()
      head.withLock { $0 = request }
      try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello")
    } _: { port in
      let response = try await client.send(
        WebRequest(
          .GET, try address("http://site.test:\(port)/a?b"), credentials: ["X-Key": "secret"]))
      #expect(response.status == 200)
      #expect(response.body == Array("hello".utf8))
      #expect(!response.isTruncated)
      let sent = head.withLock { $0 }
      #expect(sent.hasPrefix("GET /a?b HTTP/1.1\r\n"))
      #expect(sent.contains("Host: site.test:\(port)"))
      #expect(sent.contains("X-Key: secret\r\n"))
    }
    #expect(resolver.queriedNames.current == ["site.test"])
  }

  @Test(arguments: [
    ["127.0.0.1"], ["10.0.0.1"], ["169.254.169.254"], ["::1"], ["::ffff:127.0.0.1"], ["fd00::1"],
    ["64:ff9b::7f00:1"], ["0.0.0.0"],
  ])
  func blocksNonPublicAddresses(_ addresses: [String]) async throws {
    let (client, _) = client(["inside.test": [addresses]], allowed: [])
    let failure = await #expect(throws: WebError.self) {
      try await client.send(WebRequest(.GET, try address("http://inside.test/")))
    }
    #expect(failure?.kind == .refused)
    #expect(failure?.description.contains("inside.test are blocked") == true)
  }

  /// Notations that only the system resolver recognizes as IP addresses.
  @Test(arguments: [
    "http://127.0.0.1/", "http://2130706433/", "http://0x7f.1/", "http://017700000001/",
    "http://[::1]/", "http://[::ffff:7f00:1]/", "http://localhost/", "http://0/",
  ])
  func blocksLoopbackInAnyNotation(_ text: String) async throws {
    let client = GuardedWebClient(.init(), eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
    let failure = await #expect(throws: WebError.self) {
      try await client.send(WebRequest(.GET, try address(text)))
    }
    #expect(failure?.kind == .refused)
  }

  @Test func checksEachRedirect() async throws {
    let (client, _) = client(
      ["site.test": [["127.0.0.1"]], "inside.test": [["10.1.2.3"]]])
    try await withScriptedServer { connection in
      _ = try await connection.readHead()
      try await connection.write(
        "HTTP/1.1 302 Found\r\nLocation: http://inside.test/\r\nContent-Length: 0\r\n\r\n")
    } _: { port in
      let failure = await #expect(throws: WebError.self) {
        try await client.send(WebRequest(.GET, try address("http://site.test:\(port)/")))
      }
      #expect(failure?.kind == .refused)
    }
  }

  /// DNS rebinding: the name resolves differently for each request.
  @Test func preventsDNSRebinding() async throws {
    let (client, resolver) = client(["rebind.test": [["127.0.0.1"], ["10.1.2.3"]]])
    try await withScriptedServer { connection in
      _ = try await connection.readHead()
      try await connection.write(
        "HTTP/1.1 302 Found\r\nLocation: /next\r\nContent-Length: 0\r\n\r\n")
    } _: { port in
      let failure = await #expect(throws: WebError.self) {
        try await client.send(WebRequest(.GET, try address("http://rebind.test:\(port)/")))
      }
      #expect(failure?.kind == .refused)
    }
    #expect(resolver.queriedNames.current.count == 2)
  }

  @Test func credentialsNeverFollowToAnotherServer() async throws {
    let (client, _) = client(["one.test": [["127.0.0.1"]], "two.test": [["127.0.0.1"]]])
    let heads = Mutex<[String]>([])
    try await withScriptedServer { connection in
      let head = try await connection.readHead()
      let count = heads.withLock { heads in
        heads.append(head)
        return heads.count
      }
      let port = connection.channel.localAddress?.port ?? 0
      let next = [
        "http://one.test:\(port)/2", "http://two.test:\(port)/3", "http://one.test:\(port)/4",
      ]
      guard count <= next.count else {
        return try await connection.write("HTTP/1.1 204 No Content\r\n\r\n")
      }
      try await connection.write(
        "HTTP/1.1 303 See Other\r\nLocation: \(next[count - 1])\r\nContent-Length: 0\r\n\r\n")
    } _: { port in
      let response = try await client.send(
        WebRequest(
          .POST, try address("http://one.test:\(port)/1"), credentials: ["Authorization": "secret"],
          body: Array("x".utf8)))
      #expect(response.status == 204)
      #expect(response.address.path == "/4")
    }
    let sent = heads.withLock { $0 }
    #expect(sent.map { $0.contains("secret") } == [true, true, false, false])
    #expect(sent.map { $0.hasPrefix("GET") } == [false, true, true, true])
  }

  @Test func endsLoopsAndReturnsTheLastRedirect() async throws {
    let (client, _) = client(["loop.test": [["127.0.0.1"]]])
    let count = Mutex(0)
    try await withScriptedServer { connection in
      _ = try await connection.readHead()
      count.withLock { $0 += 1 }
      try await connection.write("HTTP/1.1 301 Moved\r\nLocation: /\r\nContent-Length: 0\r\n\r\n")
    } _: { port in
      let response = try await client.send(
        WebRequest(.GET, try address("http://loop.test:\(port)/"), redirects: 3))
      #expect(response.status == 301)
    }
    #expect(count.withLock { $0 } == 4)
  }

  @Test func truncatesLongBodies() async throws {
    let (client, _) = client(["flood.test": [["127.0.0.1"]]])
    try await withScriptedServer { connection in
      _ = try await connection.readHead()
      try await connection.write("HTTP/1.1 200 OK\r\n\r\n")
      while true { try await connection.write(String(repeating: "x", count: 65536)) }
    } _: { port in
      let response = try await client.send(
        WebRequest(.GET, try address("http://flood.test:\(port)/"), limit: 100_000))
      #expect(response.isTruncated)
      #expect(response.body.count == 100_000)
    }
  }

  @Test func decompressesGzipWithinTheLimit() async throws {
    let (client, _) = client(["packed.test": [["127.0.0.1"]]])
    let plain = [UInt8](repeating: UInt8(ascii: "a"), count: 5 << 20)
    let packed = try plain.withUnsafeBytes { try GzipWriter().compress($0, isLast: true) }
    try await withScriptedServer { connection in
      _ = try await connection.readHead()
      try await connection.write(
        "HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: \(packed.count)\r\n\r\n")
      try await connection.write(ByteBuffer(bytes: packed))
    } _: { port in
      let target = try address("http://packed.test:\(port)/")
      let whole = try await client.send(WebRequest(.GET, target, limit: 6 << 20))
      #expect(whole.body.count == plain.count)
      #expect(!whole.isTruncated)
      let cut = try await client.send(WebRequest(.GET, target, limit: 1 << 20))
      #expect(cut.body.count == 1 << 20)
      #expect(cut.isTruncated)
    }
  }

  @Test func timesOut() async throws {
    let (client, _) = client(["slow.test": [["127.0.0.1"]]])
    try await withScriptedServer { connection in
      _ = try await connection.readHead()
      try await connection.waitForEnd()
    } _: { port in
      let failure = await #expect(throws: WebError.self) {
        try await client.send(
          WebRequest(.GET, try address("http://slow.test:\(port)/"), timeout: .seconds(4)))
      }
      #expect(failure?.kind == .timedOut)
    }
    let failure = await #expect(throws: WebError.self) {
      try await client.send(
        WebRequest(.GET, try address("http://unanswered.test/"), timeout: .milliseconds(200)))
    }
    #expect(failure?.kind == .notConnected)
  }

  /// Otherwise the proxy would resolve the name again, possibly to another address.
  @Test func sendsTheCheckedAddressToTheProxy() async throws {
    let resolver = ScriptedResolver(["secure.test": [["93.184.215.14"]]])
    try await ConnectProxy.with(response: "HTTP/1.1 403 Forbidden\r\n\r\n") { proxy in
      var configuration = GuardedWebClient.Configuration()
      configuration.lookup.resolver = resolver
      configuration.proxies = ProxyRules(
        try #require(HTTPProxy("http://127.0.0.1:\(proxy.port)")))
      let client = GuardedWebClient(
        configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
      await #expect(throws: WebError.self) {
        try await client.send(
          WebRequest(.GET, try address("https://secure.test/"), timeout: .seconds(60)))
      }
      #expect(proxy.requests.first?.hasPrefix("CONNECT 93.184.215.14:443 ") == true)
    }
  }
}
