import ServiceKit
import Testing

@testable import Providers

@Suite struct ProvidersFileTests {
  private func read(
    _ text: String, environment: [String: String] = [:]
  ) throws -> [ProviderConfiguration] {
    var defaults = ProviderConfiguration(name: "default", baseURL: "http://unused")
    defaults.keys = [.init(secret: Secret("of the options"))]
    defaults.idleTimeout = .seconds(7)
    var file = ProvidersFile(path: "unused", defaults: defaults, environment: environment)
    return try file.parse(Array(text.utf8))
  }

  @Test func providersAreReadInOrder() throws {
    let providers = try read(
      #"""
      {"upstreams": [
        {"name": "a", "base_url": "https://a/v1", "key_env": "A_KEY", "models": ["gpt-4o*", "o3"]},
        {"name": "b", "base_url": "http://b:8000", "type": "azure", "api_version": "2024-06-01",
         "names": {"gpt-4o": "mine"}, "ca_file": "/dev/null"}
      ]}
      """#, environment: ["A_KEY": "secret"])
    #expect(providers.map(\.name) == ["a", "b"])
    #expect(providers[0].keys.map(\.secret) == [Secret("secret")])
    #expect(providers[0].serves("gpt-4o-mini") && !providers[0].serves("gpt-4"))
    #expect(providers[0].idleTimeout == .seconds(7))
    #expect(providers[1].keys.isEmpty)
    #expect(providers[1].style == .azure && providers[1].apiVersion == "2024-06-01")
    #expect(providers[1].modelNames == ["gpt-4o": "mine"])
    #expect(providers[1].caFile == "/dev/null")
  }

  @Test(arguments: [
    ("", "not valid JSON"), ("[]", "it must be an object"),
    (#"{"upstreams":[]}"#, "a list of 1 to"),
    (#"{"upstreams":[{}]}"#, #"entry 1: "name" is missing; entry 1: "base_url" is"#),
    (#"{"upstreams":[{"name":"a","base_url":"ftp://x"}]}"#, "http://host:port/path"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","key_env":"NO"}]}"#, "a variable that"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","key_file":"/no"}]}"#, "can be read"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","type":"b"}]}"#, "openai or azure"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","models":"b"}]}"#, "a list of names"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","models":["*b"]}]}"#, "a list of names"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","names":{"b":1}}]}"#, "object of strings"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","weight":-1}]}"#, "a number from 0"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","keys":["secret"]}]}"#, "key 1: it must"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","keys":[],"key_env":""}]}"#, "be combined"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","ca_file":"/no"}]}"#, "can be read"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","profile":"b"}]}"#, "one of openai"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","apis":["b"]}]}"#, "any of chat"),
    (#"{"upstreams":[{"name":"a","base_url":"http://x","url":1}]}"#, "allowed: name, base_url"),
    (
      #"{"upstreams":[{"name":"a","base_url":"http://x"},{"name":"a","base_url":"http://y"}]}"#,
      "entry 2: \"name\" duplicates another"
    ),
  ])
  func errorNamesTheProblem(_ text: String, _ mention: String) {
    do {
      _ = try read(text)
      Issue.record("the file was accepted")
    } catch {
      #expect("\(error)".contains(mention), "\(error)")
      #expect(!"\(error)".contains("secret"))
    }
  }
}
