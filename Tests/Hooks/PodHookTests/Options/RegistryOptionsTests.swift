import ArgumentParser
import HTTPClient
import ImageRegistry
import ServiceKit
import Testing

@testable import PodHook

@Suite struct RegistryOptionsTests {
  private func read(
    _ arguments: [String], _ environment: [String: String] = [:]
  ) throws -> (configuration: RegistryConfiguration?, faults: [OptionError]) {
    var reader = OptionReader(environment: environment)
    let configuration = try RegistryOptions.parse(arguments)
      .resolve(&reader, cluster: ClusterConfiguration(isReaperEnabled: false))
    return (configuration, reader.faults)
  }

  @Test func lookUpsAreOnAndSecretsAreNotReadByDefault() throws {
    #expect(try read([]).configuration?.readsPullSecrets == false)
    #expect(try read(["--no-image-lookup"]).configuration == nil)
  }

  @Test func listsAndTheProxyComeFromTheEnvironment() throws {
    let (configuration, faults) = try read(
      [],
      [
        "REGISTRY_MIRRORS": "docker.io=https://a.example, *=http://10.0.0.1:5000",
        "PRIVATE_REGISTRIES": "B.example,http://c:5000", "https_proxy": "http://proxy:3128",
      ])
    let settings = try #require(configuration?.settings)
    #expect(faults == [] && settings.mirrors.count == 2)
    #expect(settings.privateOrigins.map(\.description) == ["https://b.example", "http://c:5000"])
    #expect(settings.proxies?.proxy.port == 3128)
    #expect(
      try read([], ["HTTPS_PROXY": "socks5://proxy:1"]).configuration?.hasInvalidProxy == true)
  }

  @Test func invalidValuesAreExplained() throws {
    let invalid = [
      InvalidOption("registry-mirrors", "https://mirror.example", "docker.io=https://"),
      InvalidOption("private-registries", "a.example/team", "host[:port]"),
      InvalidOption("registry-ca-file", "/nowhere", "PEM"),
    ]
    InvalidOption.expect(try read(invalid.map(\.description)).faults, invalid)
    #expect(try read(["--read-pull-secrets"]).faults.map(\.option) == ["--read-pull-secrets"])
  }
}
