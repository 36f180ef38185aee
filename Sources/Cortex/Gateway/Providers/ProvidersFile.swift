import HTTPClient
import JSON
import LLMProtocols
import ServiceKit

/// Reads the `--upstreams` file: the LLM providers that the gateway calls.
///
/// The file is a JSON object with an array `upstreams`. The fields of an entry are described in
/// `docs/reference/cortex-api.md`.
struct ProvidersFile: Sendable {
  private static let maximumBytes = 1 << 20
  private static let maximumWeight = 1_000_000
  private static let fields = [
    "name", "base_url", "key_file", "key_env", "keys", "weight", "type", "api_version", "profile",
    "apis", "models", "names", "ca_file",
  ]

  /// Lists every problem in the file. It never contains an API key.
  struct ParseError: Error, CustomStringConvertible {
    let description: String
  }

  let path: String
  private let defaults: ProviderConfiguration
  private let environment: [String: String]
  private var problems: [String] = []
  /// The versions of the files that the last `load()` depended on; `nil` for a missing one.
  private var stamps: [(path: String, stamp: FileStamp?)] = []

  /// - Parameters:
  ///   - path: The file to read.
  ///   - defaults: The values for settings that an entry omits.
  ///   - environment: The variables that `key_env` can name.
  init(path: String, defaults: ProviderConfiguration, environment: [String: String]) {
    self.path = path
    self.defaults = defaults
    self.environment = environment
  }

  /// Whether the file, or a key or CA file that it names, has changed since the last `load()`.
  var hasChanged: Bool { stamps.contains { FileStamp($0.path) != $0.stamp } }

  mutating func load() throws(ParseError) -> [ProviderConfiguration] {
    stamps = []
    let bytes: [UInt8]
    do {
      bytes = try contents(of: path, limit: Self.maximumBytes)
    } catch {
      throw ParseError(description: error.reason)
    }
    return try parse(bytes)
  }

  mutating func parse(_ bytes: [UInt8]) throws(ParseError) -> [ProviderConfiguration] {
    problems = []
    let providers = entries(bytes).enumerated().map { index, node in read(node, index + 1) }
    for (index, provider) in providers.enumerated()
    where providers[..<index].contains(where: { $0.name == provider.name }) {
      report(index + 1, "name", "duplicates another entry")
    }
    guard problems.isEmpty else { throw ParseError(description: problems.joined(separator: "; ")) }
    return providers
  }

  private mutating func contents(of path: String, limit: Int) throws(SmallFile.Failure) -> [UInt8] {
    // Taken before reading, so that a concurrent change is detected next time.
    stamps.append((path, FileStamp(path)))
    return try SmallFile.read(path, limit: limit)
  }

  private mutating func entries(_ bytes: [UInt8]) -> [JSONNode] {
    do throws(JSONError) {
      let members = try JSONDocument(
        parsing: bytes, limits: .init(bytes: Self.maximumBytes, depth: 8, values: 1 << 16)
      ).root.members
      if members.count == 1, members[0].key == "upstreams", !members[0].value.elements.isEmpty {
        return members[0].value.elements
      }
      problems.append(#"it must be an object with only a list "upstreams""#)
    } catch {
      problems.append("it is not valid JSON: \(error)")
    }
    return []
  }

  private mutating func read(_ node: JSONNode, _ entryNumber: Int) -> ProviderConfiguration {
    var provider = defaults
    provider.keys = []
    provider.profile = nil
    provider.apis = nil
    provider.name = ""
    for (name, value) in node.members {
      let text = value.string
      switch name {
      case "name": provider.name = text ?? ""
      case "base_url":
        provider.baseURL = text ?? ""
        if HTTPOrigin.parse(provider.baseURL) == nil {
          report(entryNumber, name, "must be http://host:port/path or https://…")
        }
      case "key_file", "key_env": provider.keys = key(name, value, entryNumber).map { [$0] } ?? []
      case "keys":
        provider.keys = keys(value, entryNumber)
        if node.member("key_file") != nil || node.member("key_env") != nil {
          report(entryNumber, name, #"cannot be combined with "key_file" or "key_env""#)
        }
      case "weight": provider.weight = weight(value, entryNumber)
      case "type":
        guard let style = text.flatMap(ProviderConfiguration.Style.init) else {
          report(entryNumber, name, "must be openai or azure")
          continue
        }
        provider.style = style
      case "profile":
        provider.profile = text.flatMap(ProviderProfile.init(named:))
        if provider.profile == nil {
          report(entryNumber, name, "must be one of \(ProviderConfiguration.profileNames)")
        }
      case "apis":
        let apis = value.elements.compactMap { $0.string.flatMap(ModelAPI.init) }
        provider.apis = apis
        if apis.isEmpty || apis.count != value.elements.count {
          report(entryNumber, name, "must be a list of any of \(ProviderConfiguration.apiNames)")
        }
      case "api_version":
        provider.apiVersion = text
        if text == nil, !value.isNull { report(entryNumber, name, "must be a string") }
      case "ca_file":
        provider.caFile = text
        if !value.isNull, (try? contents(of: text ?? "", limit: 16 << 20)) == nil {
          report(entryNumber, name, "must name a file that can be read")
        }
      case "models":
        provider.models = value.elements.compactMap { $0.string.flatMap(ModelPattern.init) }
        if provider.models.isEmpty || provider.models.count != value.elements.count {
          report(entryNumber, name, "must be a list of names, each with at most one *, at its end")
        }
      case "names":
        if !value.isObject, !value.isNull {
          report(entryNumber, name, "must be an object of strings")
        }
        for (clientName, upstreamName) in value.members {
          guard let upstreamName = upstreamName.string else {
            report(entryNumber, name, "must be an object of strings")
            break
          }
          provider.modelNames[clientName] = upstreamName
        }
      default:
        report(entryNumber, name, "is unknown; allowed: \(Self.fields.joined(separator: ", "))")
      }
    }
    if provider.name.isEmpty { report(entryNumber, "name", "is missing or empty") }
    if node.member("base_url") == nil { report(entryNumber, "base_url", "is missing") }
    return provider
  }

  private mutating func keys(_ list: JSONNode, _ entryNumber: Int) -> [ProviderConfiguration.Key] {
    let shape =
      #"must be a list of objects, each with "key_file" or "key_env" and optionally "weight""#
    if list.elements.isEmpty { report(entryNumber, "keys", shape) }
    var keys: [ProviderConfiguration.Key] = []
    for node in list.elements {
      let sources = node.members.filter { $0.key != "weight" }
      guard sources.count == 1, ["key_file", "key_env"].contains(sources[0].key) else {
        report(entryNumber, "keys", shape)
        continue
      }
      guard var key = key(sources[0].key, sources[0].value, entryNumber) else { continue }
      if let value = node.member("weight") { key.weight = weight(value, entryNumber) }
      if keys.contains(where: { $0.source == key.source }) {
        report(entryNumber, "keys", "names a file or variable twice")
      }
      keys.append(key)
    }
    return keys
  }

  /// - Parameter field: `key_file` or `key_env`.
  private mutating func key(
    _ field: String, _ value: JSONNode, _ entryNumber: Int
  ) -> ProviderConfiguration.Key? {
    let source = value.string ?? ""
    if field == "key_env" {
      if let key = environment[source], !key.isEmpty {
        return .init(secret: Secret(key), source: source)
      }
      report(entryNumber, field, "must name a variable that is set")
      return nil
    }
    guard let bytes = try? contents(of: source, limit: 64 << 10) else {
      report(entryNumber, field, "must name a file that can be read")
      return nil
    }
    let key = String(decoding: bytes, as: UTF8.self).prefix { !$0.isNewline }
    if key.isEmpty { report(entryNumber, field, "names an empty file") }
    if !key.utf8.allSatisfy({ (0x20...0x7E).contains($0) }) {
      report(entryNumber, field, "must name a file whose first line is printable ASCII")
    }
    return .init(secret: Secret(String(key)), source: source)
  }

  private mutating func weight(_ value: JSONNode, _ entryNumber: Int) -> Double {
    if let weight = value.number.flatMap(Double.init),
      (0...Double(Self.maximumWeight)).contains(weight)
    {
      return weight
    }
    report(entryNumber, "weight", "must be a number from 0 to \(Self.maximumWeight)")
    return 0
  }

  private mutating func report(_ entryNumber: Int, _ field: String, _ message: String) {
    problems.append("entry \(entryNumber): \"\(field)\" \(message)")
  }
}
