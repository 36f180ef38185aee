import CloudCredentials
import Core
import HTTPClient
import LocalServers
import Logging
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ImageRegistry

/// Look-ups in a `docker-registry` that has the host name of one of Azure's.
@Suite struct AzureRegistryTests {
  @Test(arguments: [false, true])
  func anAzureTokenIsFetchedOnlyForAListedRegistry(isListed: Bool) async throws {
    let host = "team.azurecr.io"
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(
        directory: processes.newDirectory("tls"), serviceName: host)
      let server = try await RegistryServer(
        in: processes, authentication: RegistryServer.passwordSettings(in: processes),
        certificates: certificates)
      try await ConnectProxy.with(destination: server.port) { proxy in
        try await ScriptedServer.responding { _ in
          .init(status: 400)
        } _: { metadata in
          let environment = ["AZURE_POD_IDENTITY_AUTHORITY_HOST": "http://\(metadata.address)"]
          let resolver = ImageResolver {
            $0.tls = RegistrySettings.tls(trusting: certificates.authorityPath)
            $0.proxies = HTTPProxy("http://127.0.0.1:\(proxy.port)").map { ProxyRules($0) }
            $0.privateOrigins = isListed ? [HTTPOrigin(usesTLS: true, host: host)] : []
            $0.resolver.resolver = ScriptedResolver([host: [["93.184.216.34"]]])
            $0.cloudIdentity = CloudIdentity(
              environment: environment, settings: RegistrySettings(),
              eventLoop: MultiThreadedEventLoopGroup.singleton.next(), time: ManualTime(),
              logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
          }
          await expectFailure(.denied, isListed ? "got none" : "registries.private") {
            try await resolver.resolve("\(host)/app:1")
          }
          #expect(metadata.requests.count == (isListed ? 1 : 0))
        }
      }
    }
  }
}
