import ChromiumServer
import Core
import LocalServers
import NIOCore
import TestSupport
import Testing

@Suite struct FilteringProxyTests {
  @Test func allowedDestinationsAreReachedByAddressAndByName() async throws {
    try await withEchoServer { port in
      let resolver = ScriptedResolver(["echo.test": [["127.0.0.2"]]])
      try await withProxy(resolver: resolver) { proxy, events in
        for kind in ["name", "address", "literal"] {
          let client = try await RawConnection(port: proxy.port)
          let code =
            switch kind {
            case "name": try await client.connect(to: "echo.test", port: port)
            case "literal": try await client.connect(to: "127.0.0.2", port: port)
            default: try await client.connect(1, [127, 0, 0, 2], port: port)
            }
          #expect(code == 0)
          try await client.write("hello")
          #expect(try await client.read(5) == Array("hello".utf8))
          // After a half-close, the other direction still works.
          try await client.closeWriting()
          #expect(try await client.textUntilClosed() == "bye")
          await client.close()
        }
        #expect(resolver.queriedNames.current == ["echo.test"])
        #expect(events.current.count == 3)
        #expect(events.current.first == .connected("echo.test:\(port)"))
      }
    }
  }

  @Test func bytesThatComeWithTheRequestAreNotLost() async throws {
    try await withEchoServer { port in
      try await withProxy { proxy, _ in
        let client = try await RawConnection(port: proxy.port)
        try await client.write(
          [5, 1, 0] + [5, 1, 0, 1, 127, 0, 0, 2, UInt8(port >> 8), UInt8(port & 255)]
            + Array("early".utf8))
        #expect(try await client.read(12).last == 0)
        #expect(try await client.read(5) == Array("early".utf8))
        await client.close()
      }
    }
  }

  @Test(arguments: ["localhost", "ip6-localhost", "127.0.0.1", "2130706433", "0x7f.1", "::1", "0"])
  func everySpellingOfLoopbackIsRefused(_ name: String) async throws {
    try await withEchoServer(host: "127.0.0.1") { port in
      try await withProxy { proxy, events in
        let client = try await RawConnection(port: proxy.port)
        let code = try await client.connect(to: name, port: port)
        // Some systems do not know all of these names.
        #expect(code == 2 || (code == 4 && name.contains("local")))
        #expect(try await client.bytesUntilClosed().isEmpty)
        await client.close()
        if code == 2 {
          guard case .refused(_, let reason) = events.current.first else {
            Issue.record("\(events.current)")
            return
          }
          #expect(reason.hasSuffix("is this host"))
        }
      }
    }
  }

  @Test func dnsRebindingIsBlocked() async throws {
    try await withEchoServer { port in
      let resolver = ScriptedResolver(["rebind.test": [["127.0.0.2"], ["127.0.0.1"]]])
      try await withProxy(resolver: resolver) { proxy, events in
        for expected in [UInt8(0), 2, 2] {
          let client = try await RawConnection(port: proxy.port)
          #expect(try await client.connect(to: "rebind.test", port: port) == expected)
          await client.close()
        }
        // One lookup per connection, which then uses the address that was checked.
        #expect(resolver.queriedNames.current.count == 3)
        #expect(
          events.current.last
            == .refused("rebind.test:\(port)", reason: "127.0.0.1 is this host"))
      }
    }
  }

  @Test func onlyAllowedAddressesAreTried() async throws {
    try await withEchoServer { port in
      // Only the last address is allowed.
      let resolver = ScriptedResolver([
        "mixed.test": [["127.0.0.1", "10.0.0.1", "127.0.0.2"]], "none.test": [[]],
      ])
      try await withProxy(resolver: resolver) { proxy, events in
        let client = try await RawConnection(port: proxy.port)
        #expect(try await client.connect(to: "mixed.test", port: port) == 0)
        await client.close()
        let second = try await RawConnection(port: proxy.port)
        #expect(try await second.connect(to: "none.test", port: port) == 4)
        await second.close()
      }
    }
  }

  @Test func connectionFailuresAreReported() async throws {
    let free = try FreePort.next()
    try await withProxy { proxy, events in
      let client = try await RawConnection(port: proxy.port)
      #expect(try await client.connect(1, [127, 0, 0, 2], port: free) == 5)
      #expect(events.current == [.failed("127.0.0.2:\(free)", reason: "connection refused")])
      await client.close()
    }
  }

  @Test func silentClientsAndResolversTimeOut() async throws {
    let resolver = ScriptedResolver([:])
    try await withProxy(resolver: resolver, { $0.timeout = .milliseconds(300) }) { proxy, events in
      let port = proxy.port
      let inactivity = try await RawConnection(port: port)
      #expect(try await inactivity.bytesUntilClosed().isEmpty)
      await inactivity.close()
      // The timeout also covers the handshake, so a stalled client is closed without a reply.
      let code: UInt8 = try await eventually("a request arrives before the timeout") {
        let client = try await RawConnection(port: port)
        let code = try? await client.connect(to: "never.test", port: 80)
        await client.close()
        return code
      }
      #expect(code == 4)
      #expect(
        events.current.last
          == .failed("never.test:80", reason: "the name has no address: DNS lookup timed out"))
    }
  }

  @Test func invalidHandshakesAreRejected() async throws {
    try await withProxy { proxy, _ in
      for (bytes, response) in [
        (Array("GET / HTTP/1.1\r\n\r\n".utf8), [5, 1]), ([5, 1, 2], [5, 0xff]),
        ([5, 1, 0, 5, 2, 0, 1, 127, 0, 0, 2, 0, 80], [5, 0, 5, 7]),
      ] as [([UInt8], [UInt8])] {
        let client = try await RawConnection(port: proxy.port)
        try await client.write(bytes)
        #expect(Array(try await client.bytesUntilClosed().prefix(response.count)) == response)
        await client.close()
      }
    }
  }

  @Test func connectionsBeyondTheLimitAreClosed() async throws {
    try await withProxy({ $0.maximumConnections = 2 }) { proxy, _ in
      let first = try await RawConnection(port: proxy.port)
      let second = try await RawConnection(port: proxy.port)
      for client in [first, second] {
        try await client.write([5, 1, 0])
        #expect(try await client.read(2) == [5, 0])
      }
      let third = try await RawConnection(port: proxy.port)
      #expect(try await third.bytesUntilClosed().isEmpty)
      for client in [first, third] { await client.close() }
      try await withDeadline(.seconds(120), "there is room again") {
        while true {
          let next = try await RawConnection(port: proxy.port)
          // Closed at once while the first is still seen as open.
          try? await next.write([5, 1, 0])
          let response = try await next.read(2)
          await next.close()
          if response == [5, 0] { return }
        }
      }
      await second.close()
    }
  }

  /// curl leaves names to the proxy, as browsers do.
  @Test func curlConnectsThroughTheProxy() async throws {
    let resolver = ScriptedResolver(["web.test": [["127.0.0.2"]]])
    let response = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello"
    try await withEchoServer(response: response) { port in
      try await withProxy(resolver: resolver) { proxy, _ in
        try await withLocalProcesses { processes in
          // Exit code 97 is a proxy error.
          for (host, code, output) in [
            ("web.test", Int32(0), "hello"), ("127.0.0.1", 97, "(2)"), ("[::1]", 97, "(2)"),
          ] {
            let process = try await processes.start(
              LocalProcess.Command(
                name: "curl", executable: "curl",
                arguments: [
                  "-sS", "--max-time", "120", "--socks5-hostname", "127.0.0.1:\(proxy.port)",
                  "http://\(host):\(port)/",
                ]))
            #expect(try await process.waitForExit() == .exited(code))
            #expect(process.output.contains { $0.contains(output) }, "\(process.output)")
          }
        }
      }
    }
  }
}
