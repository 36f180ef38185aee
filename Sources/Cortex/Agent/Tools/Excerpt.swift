/// The two ends of a text that may be too long for the model.
///
/// An excerpt can be rendered at any size up to its capacity. The byte counts and offsets in the
/// result always refer to the original text.
struct Excerpt: Sendable {
  /// The offset in the original text at which `head` starts.
  private let start: Int
  /// The size of the original text from `start` to its end.
  private let count: Int
  private let head: [UInt8]
  private let tail: [UInt8]
  /// Whether the model can request the omitted part by its offset.
  private let isPaged: Bool
  /// The whole text, if it is short and the model asked for a section and not for an offset.
  private var whole: String?

  /// `capacity` and `offset` are in bytes of UTF-8.
  init(_ text: String, capacity: Int, from offset: Int = 0, isPaged: Bool = false) {
    let bytes = Array(text.utf8)
    start = bytes.scalarStart(at: min(offset, bytes.count))
    count = bytes.count - start
    head = Array(bytes[start...].prefix(capacity))
    tail = Array(bytes[start...].suffix(capacity / 4))
    self.isPaged = isPaged
  }

  /// Creates a paged excerpt that starts at `section`, unless there is room for the whole text.
  init(_ text: String, capacity: Int, section: Int) {
    self.init(text, capacity: capacity, from: section, isPaged: true)
    if text.utf8.count <= capacity { whole = text }
  }

  /// Returns at most `limit` bytes of the text, and notes on what is missing.
  func text(limit: Int) -> String {
    if let whole, whole.utf8.count <= limit { return whole }
    let before = start > 0 ? "[… \(start) bytes come before this part …]\n" : ""
    let limit = min(limit, head.count)
    guard count > limit else { return before + String(decoding: head, as: UTF8.self) }
    // Keep both ends: the start matters most, and the end often has the newest content.
    let tailBytes = limit / (isPaged ? 8 : 4)
    let first = head[..<endOfHead(limit: limit - tailBytes)]
    let last = tail.suffix(tailBytes).drop { UTF8.isContinuation($0) }
    let hint = isPaged ? ": to read on, repeat the call with offset \(start + first.count)" : ""
    return before + String(decoding: first, as: UTF8.self)
      + "\n[… \(count - first.count - last.count) bytes left out\(hint) …]\n"
      + String(decoding: last, as: UTF8.self)
  }

  /// Prefers the end of a line in paged text, so that the next part starts with a whole line.
  private func endOfHead(limit: Int) -> Int {
    guard isPaged, let end = head[..<limit].suffix(limit / 8).lastIndex(of: UInt8(ascii: "\n"))
    else { return head.scalarStart(at: limit) }
    return end + 1
  }
}

extension String {
  /// Returns at most `limit` bytes from both ends, with a note on the part between them.
  func removingMiddle(toFit limit: Int) -> String {
    utf8.count <= limit ? self : Excerpt(self, capacity: limit).text(limit: limit)
  }
}

extension [UInt8] {
  /// Returns the start of the UTF-8 sequence that contains `index`.
  fileprivate func scalarStart(at index: Int) -> Int {
    var index = index
    while index > 0, index < count, UTF8.isContinuation(self[index]) { index -= 1 }
    return index
  }
}
