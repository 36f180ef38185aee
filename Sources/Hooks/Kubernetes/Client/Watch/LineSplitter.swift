/// Splits the body of a Kubernetes watch response into lines of bounded length, one per event.
struct LineSplitter {

  /// The maximum line length in bytes.
  let limit: Int
  private var bytes: [UInt8] = []
  /// The offset of the first line that has not been returned.
  private var start = 0
  /// The offset up to which that line has been searched for a newline.
  private var scanned = 0

  init(limit: Int) { self.limit = limit }

  private var tooLong: KubernetesError {
    KubernetesError(.tooLarge, "an event has more than \(limit) bytes")
  }

  mutating func append(_ chunk: some Collection<UInt8>) {
    if start > 0 {
      bytes.removeFirst(start)
      scanned -= start
      start = 0
    }
    bytes.append(contentsOf: chunk)
  }

  /// Returns the next non-empty line without its newline, or nil if more bytes are needed.
  mutating func next() throws(KubernetesError) -> [UInt8]? {
    while true {
      guard let end = bytes[scanned...].firstIndex(of: UInt8(ascii: "\n")) else {
        scanned = bytes.count
        if scanned - start > limit { throw tooLong }
        if start == scanned {
          // Free the buffer, so that a large event does not stay in memory.
          bytes = []
          start = 0
          scanned = 0
        }
        return nil
      }
      defer {
        start = end + 1
        scanned = start
      }
      if end - start > limit { throw tooLong }
      if end > start { return Array(bytes[start..<end]) }
    }
  }
}
