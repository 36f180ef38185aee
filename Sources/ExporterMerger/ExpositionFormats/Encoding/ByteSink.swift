import Glibc

/// A growable output buffer without the uniqueness, exclusivity and bounds checks of `Array`.
///
/// It is not thread-safe: only one task at a time may use it.
package final class ByteSink {
  private var memory: UnsafeMutablePointer<UInt8>
  private var capacity: Int
  // Never accessed re-entrantly. Checking that costs a fifth more instructions for protobuf.
  @exclusivity(unchecked) package private(set) var count = 0

  package init(capacity: Int = 4096) {
    self.capacity = max(64, capacity)
    memory = Self.resize(nil, to: self.capacity)
  }

  deinit { free(memory) }

  package func removeAll() { count = 0 }

  /// Calls `body` with the bytes written so far. The pointer is valid only during the call.
  package func withBytes<Result>(
    _ body: (UnsafeRawBufferPointer) throws -> Result
  ) rethrows -> Result {
    try body(UnsafeRawBufferPointer(start: memory, count: count))
  }

  package var bytes: [UInt8] { withBytes { Array($0) } }

  /// The bytes in a range. The pointer is valid only until the sink changes.
  subscript(_ range: Range<Int>) -> UnsafeBufferPointer<UInt8> {
    precondition(range.lowerBound >= 0 && range.upperBound <= count)
    return UnsafeBufferPointer(start: memory + range.lowerBound, count: range.count)
  }

  subscript(_: UnboundedRange) -> UnsafeBufferPointer<UInt8> { self[0..<count] }

  /// Ensures capacity for `more` additional bytes.
  @inline(__always)
  func reserve(_ more: Int) {
    if count &+ more > capacity { grow(more) }
  }

  private func grow(_ more: Int) {
    capacity = max(capacity * 2, count + more)
    memory = Self.resize(memory, to: capacity)
  }

  /// Uses `realloc`, which extends a large block without copying it. Like every allocation in
  /// Swift, it ends the process if no memory is left.
  private static func resize(_ block: UnsafeMutableRawPointer?, to capacity: Int)
    -> UnsafeMutablePointer<UInt8>
  {
    guard let block = realloc(block, capacity) else { fatalError("out of memory") }
    return block.bindMemory(to: UInt8.self, capacity: capacity)
  }

  @inline(__always)
  func append(_ byte: UInt8) {
    reserve(1)
    memory[count] = byte
    count &+= 1
  }

  @inline(__always)
  func append(_ start: UnsafePointer<UInt8>, _ length: Int) {
    reserve(length)
    (memory + count).update(from: start, count: length)
    count &+= length
  }

  @inline(__always)
  func append(_ bytes: UnsafeBufferPointer<UInt8>) {
    if let start = bytes.baseAddress, !bytes.isEmpty { append(start, bytes.count) }
  }

  /// Appends `length` bytes, which `body` writes. It may overrun them by one word.
  func append(count length: Int, _ body: (UnsafeMutablePointer<UInt8>) -> Void) {
    reserve(length &+ 8)
    body(memory + count)
    count &+= length
  }

  func append(_ text: StaticString) { append(text.bytes) }

  func append(_ text: String) {
    var text = text
    text.withUTF8 { append($0) }
  }

  func append(_ other: ByteSink) { append(other[...]) }

  /// Appends bytes and returns their range.
  func store(_ bytes: UnsafeBufferPointer<UInt8>) -> Range<Int> {
    append(bytes)
    return count - bytes.count..<count
  }

  func replace(at index: Int, with byte: UInt8) { memory[index] = byte }

  /// Moves the bytes from `index` on towards the end by `length`.
  /// The caller must replace those in the gap.
  func insertGap(at index: Int, count length: Int) {
    reserve(length)
    (memory + index + length).update(from: memory + index, count: count - index)
    count += length
  }
}
