import FoundationEssentials
import JSON

/// One parsed kubeconfig file, in YAML or JSON.
struct KubeconfigFile {
  static let limits = JSONDocument.Limits(bytes: 4 << 20, depth: 64, values: 1 << 16)

  let root: JSONNode
  /// The base directory of relative paths.
  private let directory: String

  init(parsing bytes: [UInt8], directory: String) throws(KubernetesError) {
    let first = bytes.first { !" \t\r\n".utf8.contains($0) }
    let json = first == UInt8(ascii: "{") ? bytes : try Self.json(yaml: bytes)
    do throws(JSONError) {
      root = try JSONDocument(parsing: json, limits: Self.limits).root
    } catch {
      throw Self.configurationError("it is not valid JSON: \(error)")
    }
    guard root.isObject else { throw Self.configurationError("the top level is not a mapping") }
    self.directory = directory
  }

  private static func json(yaml bytes: [UInt8]) throws(KubernetesError) -> [UInt8] {
    guard bytes.count <= limits.bytes, let text = String(validating: bytes, as: UTF8.self) else {
      throw configurationError("it is not UTF-8 text of at most \(limits.bytes) bytes")
    }
    do throws(KubeconfigYAML.ParseError) {
      let value = try KubeconfigYAML.parse(text)
      // As in kubectl, an empty file is valid and defines nothing.
      return value == .null ? Array("{}".utf8) : value.encoded
    } catch {
      throw configurationError(
        "line \(error.line) cannot be read: \(error.reason). "
          + "`kubectl config view --raw --flatten -o json` converts it to a supported form")
    }
  }

  /// Returns the named entry of `contexts`, `clusters` or `users`. `kind` is the singular form.
  func entry(_ kind: String, _ name: String) throws(KubernetesError) -> JSONNode? {
    for entry in try root.setting(kind + "s")?.elements ?? []
    where try entry.text("name") == name {
      if let value = try entry.setting(kind) { return value }
    }
    return nil
  }

  /// Returns the Base64 data in `<name>-data`, or else the file that `<name>` refers to.
  func source(
    _ node: JSONNode, _ name: String
  ) throws(KubernetesError) -> KubernetesConfiguration.Source? {
    if let text = try node.text(name + "-data") {
      guard let data = Data(base64Encoded: text) else {
        throw Self.configurationError("\(name)-data is not valid Base64")
      }
      return .bytes(Array(data))
    }
    return try node.text(name).map { .file(path($0)) }
  }

  func path(_ text: String) -> String { text.hasPrefix("/") ? text : "\(directory)/\(text)" }

  static func configurationError(_ message: String) -> KubernetesError {
    KubernetesError(.configuration, message)
  }
}

extension JSONNode {
  /// Returns a kubeconfig field, or nil if it is missing or null.
  func setting(_ name: String) throws(KubernetesError) -> JSONNode? {
    do throws(JSONError) {
      let value = try field(name)
      return value?.isNull == true ? nil : value
    } catch {
      throw KubeconfigFile.configurationError("\(error)")
    }
  }

  /// Returns a kubeconfig string, or nil if it is missing or empty.
  func text(_ name: String) throws(KubernetesError) -> String? {
    guard let text = try setting(name)?.string, !text.isEmpty else { return nil }
    return text
  }
}
