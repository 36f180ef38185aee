import HTTPClient
import ImageRegistry
import Logging
import ServiceKit
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import HookWebhook
@testable import StoreAccess

@Suite struct RegistryOptionsTests {
  @Test func lookUpsAreOnAndSecretsAreNotReadByDefault() throws {
    let options = try RegistryOptions.read([])
    #expect(options.isEnabled && !options.readsPullSecrets)
    #expect(try !RegistryOptions.read(["--no-image-lookup"]).isEnabled)
  }

  @Test func listsAndTheProxyComeFromTheEnvironment() throws {
    let environment = [
      "REGISTRY_MIRRORS": "docker.io=https://a.example, *=http://10.0.0.1:5000",
      "PRIVATE_REGISTRIES": "B.example,http://c:5000", "https_proxy": "http://proxy:3128",
    ]
    let settings = try RegistryOptions.read([], environment)
      .settings(environment: environment, logger: Logger(label: "test"))
    #expect(settings.mirrors.count == 2)
    #expect(settings.privateOrigins.map(\.description) == ["https://b.example", "http://c:5000"])
    #expect(settings.proxies?.proxy.port == 3128)
  }

  @Test func anInvalidProxyCausesAWarning() throws {
    let logs = LogCapture()
    let settings = try RegistryOptions.read([]).settings(
      environment: ["HTTPS_PROXY": "socks5://proxy:1"],
      logger: Logger(label: "test") { _ in logs.handler })
    #expect(settings.proxies == nil)
    #expect(logs.lines.count == 1 && logs.lines[0].contains("HTTPS_PROXY is ignored"))
  }

  @Test func invalidValuesAreExplained() throws {
    let invalid = [
      InvalidOption("registry-mirrors", "https://mirror.example", "docker.io=https://"),
      InvalidOption("private-registries", "a.example/team", "host[:port]"),
      InvalidOption("registry-ca-file", "/nowhere", "PEM"),
    ]
    InvalidOption.expect(try RegistryOptions.faults(invalid.map(\.description)), invalid)
  }

  @Test func pullSecretsNeedTheAPIServer() throws {
    let options = try RegistryOptions.read(["--read-pull-secrets"])
    let usage = #expect(throws: UsageError.self) {
      try RegistryImageLookup(
        options, cluster: ClusterAccess(namespace: "hook"), logger: Logger(label: "test"))
    }
    #expect(usage?.errors.map(\.option) == ["--read-pull-secrets"])
  }
}
