import ArgumentParser
import Core
import NIOCore
import Redis
import ServiceKit
import Testing

@testable import RedisProxy
@testable import RedisUpstream

@Suite struct ProxyOptionsTests {
  private func read(
    _ arguments: [String], _ environment: [String: String] = [:]
  ) throws -> ProxyOptions {
    try ProxyOptions.parse(arguments, environment: environment)
  }

  @Test func withoutOptionsEverythingHasADefault() throws {
    let options = try read([])
    #expect(options.address.description == "127.0.0.1:16379")
    #expect(options.upstream.addresses(.primary).map(\.description) == ["127.0.0.1:6379"])
    #expect(!options.upstream.splitsReads)
    #expect(options.upstream.addresses(.reader) == options.upstream.addresses(.primary))
    #expect(options.upstream.connectTimeout == .seconds(10))
    #expect(options.readYourWrites == .zero)
    #expect(options.upstream.maximumLifetime == .zero)
    #expect(options.upstream.security.credentials == nil)
  }

  @Test func optionsAreReadFromTheEnvironment() throws {
    let options = try read(
      ["--connect-timeout", "2s"],
      [
        "CONNECT_TIMEOUT": "9s", "READER_ROUTING": "true", "READER_REMOTE_ADDRESS": "a:1,b:2",
        "REMOTE_PASSWORD": "hunter2", "MAX_LIFETIME": "1h",
      ])
    #expect(options.upstream.connectTimeout == .seconds(2))
    #expect(options.upstream.splitsReads)
    #expect(options.upstream.addresses(.reader).map(\.description) == ["a:1", "b:2"])
    #expect(options.upstream.maximumLifetime == .hours(1))
    #expect(options.upstream.security.credentials?.password == "hunter2")
    #expect(!"\(options)".contains("hunter2"))
  }

  @Test func sentinelsReplaceTheAddressesAndHaveTheirOwnPortAndPassword() throws {
    let options = try read(
      ["--sentinel-address", "a,b:5000", "--sentinel-master-name", "main", "--sentinel-tls"],
      ["SENTINEL_PASSWORD": "hunter2"])
    let sentinel = try #require(options.upstream.sentinel)
    #expect(sentinel.addresses.map(\.description) == ["a:26379", "b:5000"])
    #expect(sentinel.addresses.map(\.usesTLS) == [true, true])
    #expect(sentinel.credentials?.password == "hunter2")
    #expect(options.upstream.addresses(.primary).isEmpty)
    #expect(options.upstream.security.credentials == nil)
    #expect(options.upstream.security.tls(for: nil) == nil)
    #expect(!"\(options)".contains("hunter2"))
  }

  @Test func theTopologyOfThisPodIsNear() throws {
    let options = try read([
      "--topology-aware-routing", "--topologies", "a=10.1.0.0/16,b=10.2.0.0/16,a=10.3.0.0/16",
      "--own-ip", "10.3.0.9",
    ])
    let near = options.upstream.topology.nearRanges
    let contains = try ["10.1.0.1", "10.2.0.1", "10.3.0.1"].map { text in
      let address = try SocketAddress(ipAddress: text, port: 0)
      return near.contains { $0.contains(address) }
    }
    #expect(contains == [true, false, true])
  }

  @Test(arguments: [
    ["--remote-address", "redis://u:p@h/3"], ["--remote-address", "a b"],
    ["--max-lifetime", "2"], ["--max-connections", "0"], ["--connect-timeout", "0s"],
    ["--topology-aware-routing"], ["--own-ip", "x"], ["--topologies", "a=b"],
    ["--remote-username", "u"], ["--remote-ca-file", "f"],
    ["--remote-tls", "--remote-key-file", "f"], ["--client-ca-file", "f"],
    ["--sentinel-address", "s"], ["--sentinel-master-name", "m"], ["--sentinel-tls"],
    ["--sentinel-address", "s", "--sentinel-master-name", "m", "--remote-address", "r"],
    ["--sentinel-address", "s", "--sentinel-master-name", "m", "--sentinel-username", "u"],
  ])
  func invalidOptionsAreRejected(arguments: [String]) {
    #expect(throws: UsageError.self) { try read(arguments) }
  }
}
