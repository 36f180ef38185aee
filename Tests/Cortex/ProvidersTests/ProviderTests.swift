import LLMProtocols
import Logging
import NIOHTTP1
import NIOPosix
import ServiceKit
import Testing

@testable import Providers

@Suite struct ProviderTests {
  private let logger = Logger(label: "test")

  private func configuration(_ name: String, serving model: String) -> ProviderConfiguration {
    var configuration = ProviderConfiguration(name: name, baseURL: "http://host")
    configuration.models = [model].compactMap(ModelPattern.init)
    return configuration
  }

  private func call(_ model: String) -> ProviderCall {
    ProviderCall(method: .POST, path: "chat/completions", model: model)
  }

  private func providers(_ configurations: ProviderConfiguration...) throws -> ProviderSet {
    try ProviderSet(
      configurations, proxies: nil, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: logger)
  }

  @Test func routesAreReusedUntilTheProvidersChange() throws {
    let providers = try providers(configuration("old", serving: "m"))
    let routes = try providers.routes(for: call("m"))
    #expect(try providers.routes(for: call("m")) === routes)
    try providers.replace(with: [configuration("new", serving: "m")])
    #expect(try providers.candidates(for: call("m")).map(\.name) == ["new"])
  }

  @Test func madeUpModelsDoNotAccumulate() throws {
    let providers = try providers(configuration("all", serving: "*"))
    let first = try providers.routes(for: call("m"))
    for number in 0..<1024 { _ = try providers.routes(for: call("m\(number)")) }
    #expect(try providers.routes(for: call("m")) !== first)
  }

  @Test func namesWithDifferentBytesDoNotShareRoutes() throws {
    let providers = try providers(
      configuration("composed", serving: "\u{E9}"), configuration("decomposed", serving: "e\u{301}")
    )
    #expect(try providers.candidates(for: call("\u{E9}")).map(\.name) == ["composed"])
    #expect(try providers.candidates(for: call("e\u{301}")).map(\.name) == ["decomposed"])
  }

  @Test func providerMatchesModelPatterns() {
    var provider = ProviderConfiguration(name: "p", baseURL: "http://h")
    #expect(provider.serves(nil) && provider.serves("any"))
    provider.models = ["a", "b*"].compactMap(ModelPattern.init)
    #expect(provider.serves("a") && provider.serves("bc") && !provider.serves("c"))
    #expect(provider.serves(nil))
  }

  @Test(arguments: [
    (ProviderConfiguration.Style.openai, "chat/completions", nil, "/base/chat/completions"),
    (.openai, "models", "a=b", "/base/models?a=b"),
    (
      .azure, "chat/completions", nil,
      "/base/openai/deployments/my%20model/chat/completions?api-version=2024-10-21"
    ),
    (.azure, "models", "a=b", "/base/openai/models?a=b&api-version=2024-10-21"),
    (.azure, "responses", nil, "/base/openai/v1/responses"),
    (
      .azure, "audio/transcriptions", nil,
      "/base/openai/deployments/my%20model/audio/transcriptions?api-version=2024-10-21"
    ),
  ])
  func buildsProviderTargets(
    _ style: ProviderConfiguration.Style, _ path: String, _ query: String?, _ target: String
  ) throws {
    var configuration = ProviderConfiguration(name: "p", baseURL: "https://host/base/")
    configuration.style = style
    let provider = try Provider(
      configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger)
    var call = ProviderCall(method: .POST, path: path, query: query)
    call.model = "my model"
    #expect(provider.target(of: call) == target)
  }

  @Test func rejectsInvalidBaseURLs() {
    for url in ["", "host", "ftp://host", "http://", "http://h?x", "http://u@h"] {
      #expect(throws: FatalError.self) {
        try Provider(
          ProviderConfiguration(name: "p", baseURL: url),
          eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger)
      }
    }
  }
}
