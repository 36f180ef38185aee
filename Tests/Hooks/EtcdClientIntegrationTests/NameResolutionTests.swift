import Core
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import LocalServers
import TestSupport
import Testing

@testable import EtcdClient

@Suite(.timeLimit(.minutes(5))) struct NameResolutionTests {
  private struct UnknownName: Error {}

  /// As with a Pod that is replaced, the name changes only after the connection has failed.
  @Test(arguments: [true, false])
  func aMemberIsFoundAtItsNewAddress(isUnknownAtFirst: Bool) async throws {
    try await withEtcdServers(count: 3) { servers in
      let port = Observed<Int?>(isUnknownAtFirst ? nil : servers[0].port)
      try await withClient(servers) { configuration in
        configuration.addresses = [EtcdAddress(host: "etcd.test")]
        configuration.lookup = { _ in
          guard let port = port.current else { throw UnknownName() }
          let endpoint = Endpoint(addresses: [.ipv4(host: "127.0.0.1", port: port)])
          return NameResolutionResult(endpoints: [endpoint], serviceConfig: nil)
        }
      } _: { client in
        if !isUnknownAtFirst {
          try await client.put("key", "1")
          try await servers[0].kill()
        }
        await #expect(throws: EtcdError.self) {
          try await client.get("key", timeout: .seconds(1))
        }
        port.update { $0 = servers[1].port }
        try await client.put("key", "2")
        #expect(try await client.value("key") == "2")
      }
    }
  }
}
