import Core
import HTTPClient
import LLMProtocols
import ServiceKit

/// Reads the `--upstreams` file: the LLM providers that the gateway calls.
///
/// The file is a JSON object with an array `upstreams`. The fields of an entry are described in
/// `docs/reference/cortex-api.md`.
package struct ProvidersFile: Sendable {
  private static let maximumBytes = 1 << 20
  private static let maximumWeight = 1_000_000
  private static let fields = [
    "name", "base_url", "key_file", "key_env", "keys", "weight", "type", "api_version", "profile",
    "apis", "models", "names", "ca_file", "max_concurrent", "max_queued", "cloud", "headers",
    "catalog_provider", "max_input_tokens", "max_output_tokens",
  ]

  let path: String
  /// The values for settings that an entry omits.
  let defaults: ProviderConfiguration
  /// The variables that `key_env` can name.
  let environment: [String: String]
  /// The file, and the key and CA files that it names, as the last `load()` found them.
  private(set) var files = WatchedFiles()

  mutating func load() throws(ConfigurationError) -> [ProviderConfiguration] {
    files = WatchedFiles()
    let bytes: [UInt8]
    do {
      bytes = try files.read(path, limit: Self.maximumBytes)
    } catch {
      throw ConfigurationError(problems: [error.reason])
    }
    return try parse(bytes)
  }

  mutating func parse(_ bytes: [UInt8]) throws(ConfigurationError) -> [ProviderConfiguration] {
    var providers: [ProviderConfiguration] = []
    try ConfigurationObject.read(bytes, fields: ["upstreams"]) { file in
      file.forEach("upstreams", count: 1...10_000, fields: Self.fields) { entry, _ in
        let provider = provider(entry)
        if providers.contains(where: { $0.name == provider.name }) {
          entry.report("name", "duplicates another entry")
        }
        providers.append(provider)
      }
    }
    return providers
  }

  private mutating func provider(_ entry: ConfigurationObject) -> ProviderConfiguration {
    var provider = defaults
    provider.name =
      entry.required("name", toBe: ConfiguredName.allowed, ConfiguredName.checked) ?? ""
    provider.baseURL =
      entry.required("base_url", toBe: "http://host:port/path or https://…") { (url: String) in
        HTTPOrigin.parse(url) == nil ? nil : url
      } ?? ""
    provider.keys = keys(entry)
    provider.weight = weight(entry) ?? defaults.weight
    provider.maximumConcurrent =
      entry.optional("max_concurrent", in: 1...1_000_000) ?? defaults.maximumConcurrent
    provider.maximumQueued =
      entry.optional("max_queued", in: 0...1_000_000) ?? defaults.maximumQueued
    provider.style =
      entry.optional("type", as: ProviderConfiguration.Style.self, toBe: "openai or azure")
      ?? defaults.style
    provider.profile = entry.optional(
      "profile", toBe: "one of \(ProviderConfiguration.profileNames)", ProviderProfile.init(named:))
    provider.apis = entry.optional(
      "apis", toBe: "a list of any of \(ProviderConfiguration.apiNames)"
    ) { (apis: [ModelAPI]) in apis.isEmpty ? nil : apis }
    provider.models =
      entry.optional("models", toBe: "a list of names, each \(ModelPattern.allowed)") {
        (names: [String]) -> [ModelPattern]? in
        let patterns = names.compactMap(ModelPattern.init)
        return names.isEmpty || patterns.count < names.count ? nil : patterns
      } ?? defaults.models
    provider.cloud = entry.optional(
      "cloud", as: CloudEndpoint.Cloud.self, toBe: "aws, google or azure")
    provider.catalogProvider = entry.optional(
      "catalog_provider", toBe: "empty, or \(ConfiguredName.allowed)"
    ) { (name: String) in name.isEmpty ? name : ConfiguredName.checked(name) }
    provider.limits = ModelLimits(
      input: entry.optional("max_input_tokens", in: ModelLimits.range),
      output: entry.optional("max_output_tokens", in: ModelLimits.range))
    provider.headers =
      entry.optional("headers", toBe: "an object of HTTP headers, without keys or framing") {
        (headers: [String: String]) in
        headers.allSatisfy(ForwardedHeaders.mayBeFixed) ? headers : nil
      } ?? [:]
    if let version = entry.optional("api_version", as: String?.self, toBe: "a string") {
      provider.apiVersion = version
    }
    if let path = entry.optional("ca_file", as: String?.self, toBe: "a string") {
      provider.caFile = path
      if let path, (try? files.read(path, limit: 16 << 20)) == nil {
        entry.report("ca_file", "must name a file that can be read")
      }
    }
    let names = entry.optional("names", as: [String: String]?.self, toBe: "an object of strings")
    if case let names?? = names {
      provider.modelNames.merge(names) { $1 }
      let isExact = names.keys.allSatisfy { ModelPattern($0) != nil && !$0.hasSuffix("*") }
      if !isExact || names.values.contains(where: { ModelPattern($0) == nil }) {
        entry.report(
          "names", "must map single models, without *, a comma or whitespace around them")
      }
    }
    return provider
  }

  private mutating func keys(_ entry: ConfigurationObject) -> [ProviderConfiguration.Key] {
    guard entry.has("keys") else { return key(entry).map { [$0] } ?? [] }
    if entry.has("key_file") || entry.has("key_env") {
      entry.report("keys", #"cannot be combined with "key_file" or "key_env""#)
    }
    var keys: [ProviderConfiguration.Key] = []
    let fields = ["key_file", "key_env", "weight"]
    entry.forEach("keys", label: "key", count: 1...10_000, fields: fields) { object, _ in
      if !object.has("key_file"), !object.has("key_env") {
        object.report(#"either "key_file" or "key_env" is required"#)
      }
      guard var key = key(object) else { return }
      key.weight = weight(object) ?? key.weight
      if keys.contains(where: { $0.source == key.source }) {
        entry.report("keys", "names a file or variable twice")
      }
      keys.append(key)
    }
    return keys
  }

  /// Reads the key that `key_file` or `key_env` names.
  private mutating func key(_ object: ConfigurationObject) -> ProviderConfiguration.Key? {
    if object.has("key_env") {
      if object.has("key_file") { object.report("key_env", #"cannot be combined with "key_file""#) }
      return object.optional("key_env", toBe: "the name of a variable that is set") {
        (name: String) -> ProviderConfiguration.Key? in
        guard let key = environment[name], !key.isEmpty else { return nil }
        return .init(secret: Secret(key), source: name)
      }
    }
    guard let path = object.optional("key_file", as: String.self, toBe: "a string") else {
      return nil
    }
    guard let bytes = try? files.read(path, limit: 64 << 10) else {
      object.report("key_file", "must name a file that can be read")
      return nil
    }
    let key = String(decoding: bytes, as: UTF8.self).prefix { !$0.isNewline }
    if key.isEmpty { object.report("key_file", "names an empty file") }
    if !key.utf8.allSatisfy({ (0x20...0x7E).contains($0) }) {
      object.report("key_file", "must name a file whose first line is printable ASCII")
    }
    return .init(secret: Secret(String(key)), source: path)
  }

  private func weight(_ object: ConfigurationObject) -> Double? {
    object.optional("weight", toBe: "a number from 0 to \(Self.maximumWeight)") {
      (weight: Double) in (0...Double(Self.maximumWeight)).contains(weight) ? weight : nil
    }
  }
}
