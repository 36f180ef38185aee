import Glibc
import Synchronization

/// Writes JSON log lines to a file descriptor without blocking on a stalled reader.
///
/// Logging must not wait: it happens on event loops, and just before a Pod that lost its lock is
/// stopped. A line that finds the pipe full is dropped, and the next one written reports the count
/// (`"lines_dropped":3`). Only a line longer than 4096 bytes can be written in part; its rest is
/// dropped after `timeout`.
///
/// `O_NONBLOCK` is not used because it would affect other processes that share the open file. A
/// pipe that polls writable accepts `PIPE_BUF` bytes without blocking (pipe(7)), unless another
/// writer fills it first. Regular files always poll writable.
final class NonBlockingLineWriter: Sendable {
  /// `PIPE_BUF` of Linux.
  static let atomicBytes = 4096

  private struct State {
    /// The number of lines dropped or truncated since the last complete one.
    var dropped = 0
    /// Whether the output ends in a truncated line.
    var isMidLine = false
  }

  private let descriptor: Int32
  private let timeout: Duration
  private let state = Mutex(State())

  /// - Parameters:
  ///   - descriptor: The caller keeps ownership and must keep it open.
  ///   - timeout: The total time that one long line may wait.
  init(_ descriptor: Int32, timeout: Duration = .milliseconds(50)) {
    self.descriptor = descriptor
    self.timeout = timeout
  }

  /// Writes or drops `line`, which must be one or more non-empty JSON objects, each with a newline.
  func write(_ line: [UInt8]) {
    // The lock keeps lines longer than `PIPE_BUF` from interleaving.
    state.withLock { state in
      let isPlain = state.dropped == 0 && !state.isMidLine
      let output = isPlain ? line : Self.line(line, after: state)
      let written = output.withUnsafeBytes { write($0) }
      if written == output.count {
        state = State()
      } else {
        if written > 0 { state.isMidLine = true }
        state.dropped += line.count { $0 == UInt8(ascii: "\n") }
      }
    }
  }

  /// Adds `lines_dropped` to a line, and a leading newline if the previous line was truncated.
  private static func line(_ line: [UInt8], after state: State) -> [UInt8] {
    var result: [UInt8] = state.isMidLine ? [UInt8(ascii: "\n")] : []
    result += line.dropLast(2)
    result += #","lines_dropped":\#(state.dropped)}"#.utf8
    result.append(UInt8(ascii: "\n"))
    return result
  }

  /// Returns the number of bytes written.
  private func write(_ bytes: UnsafeRawBufferPointer) -> Int {
    var count = 0
    var deadline: ContinuousClock.Instant?
    while count < bytes.count {
      if !isWritable(within: 0) {
        guard count > 0 else { return 0 }
        let now = ContinuousClock.now
        let end = deadline ?? now + timeout
        deadline = end
        guard now < end else { return count }
        // Poll in bounded steps: a signal can end a wait early, and the timeout must fit `Int32`.
        _ = isWritable(within: Int32(min((end - now) / .milliseconds(1), 1000)) + 1)
        continue
      }
      let chunk = UnsafeRawBufferPointer(
        rebasing: bytes[count..<min(bytes.count, count + Self.atomicBytes)])
      let written = Glibc.write(descriptor, chunk.baseAddress, chunk.count)
      if written > 0 {
        count += written
      } else if written == 0 || errno != EINTR {
        return count
      }
    }
    return count
  }

  /// Whether a write would return at once, with success or an error.
  private func isWritable(within milliseconds: Int32) -> Bool {
    var state = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
    var ready = poll(&state, 1, milliseconds)
    while ready < 0, errno == EINTR, milliseconds == 0 { ready = poll(&state, 1, 0) }
    return ready > 0
  }
}
