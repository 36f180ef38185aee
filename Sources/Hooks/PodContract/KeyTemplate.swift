/// The annotation `key` as a user writes it. In a StatefulSet, `$(POD_NAME)` gives each Pod a key of its own.
///
/// Admission writes the expanded key into the Pod, so only the readers of Pod templates meet the variable.
package struct KeyTemplate: Sendable {
  package static let variable = "$(POD_NAME)"

  /// The text before, between and after the variables.
  private let parts: [[UInt8]]

  package init(_ text: String) {
    // Bytes are compared, because a combining character would hide a parenthesis.
    var parts: [[UInt8]] = [[]]
    var rest = text.utf8[...]
    while let byte = rest.first {
      if rest.starts(with: Self.variable.utf8) {
        parts.append([])
        rest = rest.dropFirst(Self.variable.utf8.count)
      } else {
        parts[parts.count - 1].append(byte)
        rest = rest.dropFirst()
      }
    }
    self.parts = parts
  }

  /// Whether it contains ``variable``.
  package var isPerPod: Bool { parts.count > 1 }

  /// Whether it contains any other `$(…)`.
  package var hasUnknownVariable: Bool {
    let text = Array(parts.joined(separator: [UInt8(ascii: "x")]))
    let start = text.indices.first { text[$0...].starts(with: "$(".utf8) }
    return start.map { text[$0...].contains(UInt8(ascii: ")")) } ?? false
  }

  package func key(ofPod name: String) -> String {
    String(decoding: Array(parts.joined(separator: name.utf8)), as: UTF8.self)
  }
}
