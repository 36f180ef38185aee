import NIOCore
import Redis
import Testing

@testable import RedisProxy
@testable import RedisUpstream

@Suite struct EndpointResolverTests {
  /// A resolver whose lookups the test completes.
  private final class Resolver {
    var lookups: [EventLoopPromise<[[SocketAddress]]>] = []

    func query(
      _ names: [RedisAddress], _ eventLoop: any EventLoop
    ) -> EventLoopFuture<[[SocketAddress]]> {
      let promise = eventLoop.makePromise(of: [[SocketAddress]].self)
      lookups.append(promise)
      return promise.futureResult
    }

    /// Fails the open promises, which must not be leaked.
    func end() {
      for lookup in lookups { lookup.fail(ChannelError.eof) }
    }
  }

  private func proxy(_ resolver: Resolver) throws -> InMemoryProxy {
    try InMemoryProxy(
      configure: {
        $0.upstream.primary = [RedisAddress(host: "redis", port: 1)]
        $0.upstream.connectTimeout = .seconds(5)
      }, resolver: { resolver.query($0, $1) })
  }

  private func address(_ port: Int) throws -> SocketAddress {
    try SocketAddress(ipAddress: "127.0.0.1", port: port)
  }

  @Test func knownAddressesAreUsedWhileDNSHangs() throws {
    let resolver = Resolver()
    defer { resolver.end() }
    let proxy = try proxy(resolver)
    #expect(proxy.connections(to: 1).isEmpty)
    resolver.lookups[0].succeed([[try address(1)]])
    proxy.run()
    #expect(proxy.connections(to: 1).count == 1)
    // Further lookups hang.
    proxy.advance(by: .seconds(20))
    #expect(resolver.lookups.count == 2)
    proxy.stopServer(1)
    proxy.startServer(1)
    let client = try proxy.connect()
    try client.send("GET a")
    proxy.advance(by: .seconds(3))
    #expect(try proxy.shared.received == ["GET a"])
    #expect(resolver.lookups.count == 2)
  }

  @Test func aDNSChangeMovesConnections() throws {
    let resolver = Resolver()
    defer { resolver.end() }
    let proxy = try proxy(resolver)
    resolver.lookups[0].succeed([[try address(1)]])
    proxy.advance(by: .seconds(7))
    proxy.setReplica(2, false)
    resolver.lookups[1].succeed([[try address(2)]])
    proxy.advance(by: .seconds(2))
    #expect(proxy.connections(to: 1).isEmpty)
    #expect(proxy.connections(to: 2).count == 1)
  }

  @Test func theConnectTimeoutIncludesTheResolver() throws {
    let resolver = Resolver()
    defer { resolver.end() }
    let proxy = try proxy(resolver)
    let client = try proxy.connect()
    try client.send("GET a")
    proxy.advance(by: .seconds(7))
    #expect(try client.received() == "")
    #expect(!client.isOpen)
    #expect(resolver.lookups.count == 1)
  }
}
