import Core

/// A provider's error message as lowercase words, so that it can be classified whatever its
/// punctuation and word order.
struct ErrorText {
  private let text: String
  /// Runs of ASCII letters, digits and underscores.
  private let words: [String]

  init(_ message: String) {
    text = Self.withoutQuotedInput(message.lowercased())
    words = text.utf8.split { !$0.isAlphanumeric(or: "_") }
      .map { String(decoding: $0, as: UTF8.self) }
  }

  /// Whether any of the phrases occurs. A phrase is lowercase words separated by spaces, and a word
  /// that ends in `*` is a prefix.
  func has(_ phrases: String...) -> Bool {
    phrases.contains { phrase in
      let wanted = phrase.split(separator: " ")
      return words.indices.dropLast(wanted.count - 1).contains { start in
        zip(wanted, words[start...]).allSatisfy {
          $0.utf8.last == UInt8(ascii: "*")
            ? $1.utf8.starts(with: $0.utf8.dropLast()) : $1.utf8.elementsEqual($0.utf8)
        }
      }
    }
  }

  /// Whether `name` occurs as the name of a field. One that is also an English word, such as `user`,
  /// must be quoted or be part of a path or list.
  func names(_ name: String) -> Bool {
    guard has(name, name.replacing("_", with: ""), name.replacing("_", with: " ")) else {
      return false
    }
    return name.contains("_") || name == "temperature" || words.first == name
      || ["'", "\"", "`", ".", ": ", ", "].contains { text.contains($0 + name) }
      || has(
        "parameter \(name)", "field \(name)", "argument \(name)", "property \(name)",
        "\(name) parameter")
  }

  /// The whole numbers in order, except positions, status codes and parts of names.
  var numbers: [Int] {
    let labels: Set<Substring> = [
      "line", "column", "index", "code", "status", "http", "error", "id",
    ]
    let tokens = text.split { !$0.isASCII || !($0.isLetter || $0.isNumber || "_-,".contains($0)) }
    return zip([""] + tokens, tokens).flatMap { previous, token -> [Int] in
      guard !labels.contains(previous) else { return [] }
      let groups = token.split(separator: ",")
      let isOneNumber = groups.dropFirst().allSatisfy { $0.count == 3 }
      let pieces = isOneNumber ? [groups.joined()[...]] : groups
      // A range such as 1-8192 has only numbers, and a name such as gpt-4-0613 does not.
      return pieces.flatMap { piece -> [Int] in
        let ends = piece.split(separator: "-").map { Int($0) }
        return ends.count <= 2 && !ends.contains(nil) ? ends.compactMap { $0 } : []
      }
    }
  }

  /// Removes the template source that llama-server quotes, and the request that Pydantic quotes.
  private static func withoutQuotedInput(_ text: String) -> String {
    if let marker = text.firstRange(of: "jinja exception:") {
      return String(text[marker.upperBound...])
    }
    let pieces = text.split(separator: "'input':")
    let rest = pieces.dropFirst().compactMap { piece in
      piece.firstRange(of: "'loc':").map { piece[$0.lowerBound...] }
    }
    return (pieces.prefix(1) + rest).joined(separator: " ")
  }
}
