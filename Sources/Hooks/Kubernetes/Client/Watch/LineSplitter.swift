/// Cuts a stream of bytes into lines.
struct LineSplitter {
  struct TooLong: Error {}

  /// The longest line, in bytes.
  let limit: Int
  private var bytes: [UInt8] = []
  /// Where the first line begins that was not given out.
  private var start = 0
  /// Up to here there is no end of that line.
  private var scanned = 0

  init(limit: Int) { self.limit = limit }

  mutating func append(_ part: some Collection<UInt8>) {
    if start > 0 {
      bytes.removeFirst(start)
      scanned -= start
      start = 0
    }
    bytes.append(contentsOf: part)
  }

  /// The next whole line, without its end; nil: more bytes are needed.
  mutating func next() throws(TooLong) -> [UInt8]? {
    while true {
      guard let end = bytes[scanned...].firstIndex(of: UInt8(ascii: "\n")) else {
        scanned = bytes.count
        if scanned - start > limit { throw TooLong() }
        if start == scanned {
          // A large event is not to stay in memory until the next one.
          bytes = []
          (start, scanned) = (0, 0)
        }
        return nil
      }
      defer { (start, scanned) = (end + 1, end + 1) }
      if end - start > limit { throw TooLong() }
      if end > start { return Array(bytes[start..<end]) }
    }
  }
}
