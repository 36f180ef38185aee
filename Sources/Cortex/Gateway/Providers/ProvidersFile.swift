import HTTPClient
import JSON
import LLMProtocols
import ServiceKit

/// Parses the `--upstreams` file: the LLM providers that the gateway calls, in failover order.
///
/// The file is a JSON object with an array `upstreams`. Each entry has these fields:
/// - `name`: A unique name for metrics and logs.
/// - `base_url`: For example, `https://api.openai.com/v1`.
/// - `key_file` or `key_env` (optional): Where to read the API key at startup.
/// - `type` (optional): `openai` (the default), or `azure` together with `api_version`.
/// - `models` (optional): The models it serves. A trailing `*` matches any suffix.
/// - `names` (optional): Model aliases, from the name that clients send to the provider's name.
/// - `ca_file` (optional): The PEM file of the CAs to trust.
struct ProvidersFile {
  static let maximumBytes = 1 << 20
  private static let fields = [
    "name", "base_url", "key_file", "key_env", "type", "api_version", "models", "names", "ca_file",
    "profile", "apis",
  ]

  /// Lists every problem in the file.
  struct ParseError: Error, CustomStringConvertible {
    let description: String
  }

  private let environment: [String: String]
  private var problems: [String] = []

  /// - Parameter defaults: The values for settings that an entry omits.
  static func read(
    _ bytes: [UInt8], defaults: ProviderConfiguration, environment: [String: String]
  ) throws(ParseError) -> [ProviderConfiguration] {
    var file = ProvidersFile(environment: environment)
    let providers = file.entries(bytes).enumerated().map { index, node in
      file.read(node, index + 1, defaults)
    }
    for (index, provider) in providers.enumerated()
    where providers[..<index].contains(where: { $0.name == provider.name }) {
      file.problems.append("entry \(index + 1): \"name\" duplicates another entry")
    }
    guard file.problems.isEmpty else {
      throw ParseError(description: file.problems.joined(separator: "; "))
    }
    return providers
  }

  private init(environment: [String: String]) { self.environment = environment }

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

  private mutating func read(
    _ node: JSONNode, _ entryNumber: Int, _ defaults: ProviderConfiguration
  ) -> ProviderConfiguration {
    var provider = defaults
    provider.key = nil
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
      case "key_file": provider.key = key(inFile: text, entryNumber)
      case "key_env":
        provider.key = text.flatMap { environment[$0] }.flatMap { $0.isEmpty ? nil : Secret($0) }
        if provider.key == nil { report(entryNumber, name, "must name a variable that is set") }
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
      case "api_version": provider.apiVersion = text
      case "ca_file": provider.caFile = text
      case "models":
        provider.models = value.elements.compactMap { $0.string.flatMap(ModelPattern.init) }
        if provider.models.isEmpty || provider.models.count != value.elements.count {
          report(entryNumber, name, "must be a list of names, each with at most one *, at its end")
        }
      case "names":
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

  private mutating func key(inFile path: String?, _ entryNumber: Int) -> Secret? {
    guard let path, let bytes = try? SmallFile.read(path, limit: 64 << 10) else {
      report(entryNumber, "key_file", "must name a file that can be read")
      return nil
    }
    let key = String(decoding: bytes, as: UTF8.self).prefix { !$0.isNewline }
    if key.isEmpty { report(entryNumber, "key_file", "names an empty file") }
    return Secret(String(key))
  }

  private mutating func report(_ entryNumber: Int, _ field: String, _ message: String) {
    problems.append("entry \(entryNumber): \"\(field)\" \(message)")
  }
}
