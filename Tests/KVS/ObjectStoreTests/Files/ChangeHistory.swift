import Glibc
import NIOCore

/// The changes that a worker has logged, from which the possible values of each key follow.
///
/// See the worker's `Changes`: every fifth change is a delete.
struct ChangeHistory {
  private struct Key {
    /// The last change that is known to be complete.
    var settled: Int?
    var isDeleted = true
    /// A later change that has started and may be complete.
    var begun: Int?
  }

  let log: String
  private(set) var nextNumber = 0
  private var states: [String: Key] = [:]
  private var readLength = 0

  init(log: String) { self.log = log }

  var keys: [String] { states.keys.sorted() }

  /// Whether the log has grown since it was last read.
  var hasUnreadEntries: Bool {
    var status = stat()
    return stat(log, &status) == 0 && Int(status.st_size) > readLength
  }

  /// Reads the new entries of the log.
  mutating func readLog() throws {
    let file = open(log, O_RDONLY)
    guard file >= 0 else { return }
    defer { close(file) }
    var status = stat()
    fstat(file, &status)
    var bytes = [UInt8](repeating: 0, count: Int(status.st_size) - readLength)
    let count = pread(file, &bytes, bytes.count, off_t(readLength))
    guard count == bytes.count else { throw TestError("cannot read \(log)") }
    readLength += count
    for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
      let words = line.split(separator: " ", maxSplits: 2)
      guard words.count == 3, let number = Int(words[1]) else { throw TestError("\(line)") }
      nextNumber = max(nextNumber, number + 1)
      var key = states[String(words[2])] ?? Key()
      if words[0] == "begin" {
        key.begun = number
      } else {
        key.settled = number
        key.isDeleted = number % 5 == 4
        key.begun = nil
      }
      states[String(words[2])] = key
    }
  }

  /// Whether a key can have the value of change `number`, or no value if that is nil.
  func isPossible(_ number: Int?, for name: String) -> Bool {
    guard let key = states[name] else { return number == nil }
    let old = key.isDeleted ? nil : key.settled
    guard let begun = key.begun else { return number == old }
    return number == old || number == (begun % 5 == 4 ? nil : begun)
  }

  /// Records the observed state as the starting point for the next changes.
  mutating func settle(_ number: Int?, for name: String) {
    states[name] = Key(settled: number, isDeleted: number == nil, begun: nil)
  }

  /// Returns the number of the change that wrote a value. Throws if the value is torn.
  static func number(in text: String?) throws -> Int? {
    guard let text else { return nil }
    var bytes = ByteBuffer(string: text)
    guard let end = bytes.readableBytesView.firstIndex(of: UInt8(ascii: "\n")) else {
      throw TestError("half a value")
    }
    let words = (bytes.readString(length: end + 1 - bytes.readerIndex) ?? "").split {
      $0.isWhitespace
    }
    guard words.count == 2, let number = Int(words[0]), let size = Int(words[1]),
      bytes == ByteBuffer(repeating: UInt8(number % 127), count: size)
    else { throw TestError("a mixed value: \(words)") }
    return number
  }
}
