import Glibc

/// The destination of log lines.
package struct LogSink: Sendable {
  private let output: @Sendable ([UInt8]) -> Void

  /// Creates a sink. `output` is called from any thread with whole lines and their newlines.
  package init(_ output: @escaping @Sendable ([UInt8]) -> Void) { self.output = output }

  /// Unbuffered standard error, with one `write(2)` for each line of up to 4096 bytes.
  ///
  /// It never waits for the reader: lines that find the pipe full are dropped and counted in
  /// `lines_dropped`. Kubernetes components also log to standard error, and standard output stays
  /// free for the results of commands such as `status`.
  package static let standardError = LogSink(NonBlockingLineWriter(STDERR_FILENO))

  init(_ writer: NonBlockingLineWriter) { output = { writer.write($0) } }

  func write(_ line: [UInt8]) { output(line) }
}
