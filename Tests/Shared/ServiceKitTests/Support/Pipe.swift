import Glibc
import Testing

@testable import ServiceKit

/// A pipe whose reader is the test.
final class Pipe: Sendable {
  /// `F_SETPIPE_SZ`, which the Glibc module does not export.
  private static let setSize: Int32 = 1031

  let reader: Int32
  let writer: Int32

  /// - Parameter capacity: In bytes; a power of two of at least a page.
  init(capacity: Int32? = nil) throws {
    var ends: [Int32] = [-1, -1]
    try #require(pipe(&ends) == 0)
    (reader, writer) = (ends[0], ends[1])
    if let capacity {
      let size = fcntl(writer, Self.setSize, capacity)
      try #require(size >= 0)
    }
  }

  deinit {
    close(reader)
    close(writer)
  }

  /// Returns the available bytes without blocking.
  func drain() -> [UInt8] {
    var all: [UInt8] = []
    var state = pollfd(fd: reader, events: Int16(POLLIN), revents: 0)
    while poll(&state, 1, 0) > 0 { all += read() }
    return all
  }

  /// Blocks until it has read the given number of bytes.
  func read(count: Int) -> [UInt8] {
    var all: [UInt8] = []
    while all.count < count { all += read() }
    return all
  }

  private func read() -> [UInt8] {
    [UInt8](unsafeUninitializedCapacity: 65_536) { buffer, count in
      count = max(0, Glibc.read(reader, buffer.baseAddress, buffer.count))
    }
  }
}
