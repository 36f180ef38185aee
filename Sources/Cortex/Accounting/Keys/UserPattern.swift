import Core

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

  /// Compares bytes. An address has no capitals, as ``UserName`` says, so those of the pattern are ignored for it.
  func matches(_ name: String) -> Bool {
    let bytes = name.utf8
    let isAddress = bytes.contains(UInt8(ascii: "@"))
    func isSame(_ byte: UInt8, _ wanted: UInt8) -> Bool {
      byte == wanted || (isAddress && wanted.isASCIILetter && byte == wanted | 0x20)
    }
    return bytes.count >= start.count + end.count && bytes.starts(with: start, by: isSame)
      && bytes.suffix(end.count).elementsEqual(end, by: isSame)
  }
}
