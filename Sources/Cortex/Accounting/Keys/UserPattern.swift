/// A name of users with one `*`, which stands for any text, such as `*@acme.example`.
struct UserPattern: Sendable, Hashable {
  let text: String
  private let start: [UInt8]
  private let end: [UInt8]

  /// Fails unless `text` has exactly one `*`.
  init?(_ text: String) {
    let parts = text.utf8.split(separator: UInt8(ascii: "*"), omittingEmptySubsequences: false)
    guard parts.count == 2 else { return nil }
    self.text = text
    start = Array(parts[0])
    end = Array(parts[1])
  }

  /// Compares bytes.
  func matches(_ name: String) -> Bool {
    let bytes = name.utf8
    return bytes.count >= start.count + end.count && bytes.starts(with: start)
      && bytes.suffix(end.count).elementsEqual(end)
  }
}
