import FoundationEssentials
import JSON

/// One kubeconfig file, in YAML or JSON, and what its values mean.
struct KubeconfigFile {
  static let limits = JSONDocument.Limits(bytes: 4 << 20, depth: 64, values: 1 << 16)

  let root: JSONNode
  /// What relative paths are relative to.
  private let directory: String

  init(parsing bytes: [UInt8], directory: String) throws(KubernetesError) {
    let first = bytes.first { !" \t\r\n".utf8.contains($0) }
    let json = first == UInt8(ascii: "{") ? bytes : try Self.json(yaml: bytes)
    do throws(JSONError) {
      root = try JSONDocument(parsing: json, limits: Self.limits).root
    } catch {
      throw Self.configurationError("it is no JSON: \(error)")
    }
    guard root.isObject else { throw Self.configurationError("there is no `name: value` in it") }
    self.directory = directory
  }

  private static func json(yaml bytes: [UInt8]) throws(KubernetesError) -> [UInt8] {
    guard bytes.count <= limits.bytes, let text = String(validating: bytes, as: UTF8.self) else {
      throw configurationError("it is no text of at most \(limits.bytes) bytes")
    }
    do throws(KubeconfigYAML.ParseError) {
      let value = try KubeconfigYAML.parse(text)
      // As kubectl has it, an empty file says nothing, and does not keep others from it.
      return value == .null ? Array("{}".utf8) : value.encoded
    } catch {
      throw configurationError(
        "line \(error.line) cannot be read: \(error.reason). "
          + "`kubectl config view --raw --flatten -o json` writes the same in a form that can")
    }
  }

  /// The entry with this name of `contexts`, `clusters` or `users`.
  func entry(_ kind: String, _ name: String) throws(KubernetesError) -> JSONNode? {
    for entry in try root.setting(kind + "s")?.elements ?? []
    where try entry.text("name") == name {
      if let value = try entry.setting(kind) { return value }
    }
    return nil
  }

  /// `<name>-data` in Base64, else the file `<name>`.
  func source(
    _ node: JSONNode, _ name: String
  ) throws(KubernetesError) -> KubernetesAccess.Source? {
    if let text = try node.text(name + "-data") {
      guard let data = Data(base64Encoded: text) else {
        throw Self.configurationError("\(name)-data is no Base64")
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
  /// A value of a kubeconfig file; nil if it is null, too.
  func setting(_ name: String) throws(KubernetesError) -> JSONNode? {
    do throws(JSONError) {
      let value = try field(name)
      return value?.isNull == true ? nil : value
    } catch {
      throw KubeconfigFile.configurationError("\(error)")
    }
  }

  /// A text of a kubeconfig file that is not empty.
  func text(_ name: String) throws(KubernetesError) -> String? {
    guard let text = try setting(name)?.string, !text.isEmpty else { return nil }
    return text
  }
}
