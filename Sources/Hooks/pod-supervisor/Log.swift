import Glibc

/// Output that is dropped when writing it would block.
enum Log {
  /// Writes a line to standard error. `O_NONBLOCK` is not an option here, because the application
  /// shares the file description.
  static func write(_ message: String) {
    var output = pollfd(fd: STDERR_FILENO, events: Int16(POLLOUT), revents: 0)
    guard poll(&output, 1, 0) == 1, output.revents == Int16(POLLOUT) else { return }
    write("pod-supervisor: \(message)\n", to: STDERR_FILENO)
  }

  /// Sets the message that the kubelet shows in the container's status.
  ///
  /// - Parameter path: `nil` for the kubelet's default file, which is never created.
  static func writeTerminationMessage(_ message: String, to path: String?) {
    let flags = O_WRONLY | O_TRUNC | O_NONBLOCK | O_NOCTTY | (path == nil ? 0 : O_CREAT)
    let file = open(path ?? "/dev/termination-log", flags, 0o644)
    guard file >= 0 else { return }
    write(message, to: file)
    close(file)
  }

  private static func write(_ text: String, to file: Int32) {
    _ = Glibc.write(file, text, min(text.utf8.count, Int(PIPE_BUF)))
  }
}
