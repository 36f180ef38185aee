/// Keeps CPU-bound work on large inputs, such as parsing, off the event loop.
package enum CPUOffload {
  /// Parsing this much of a typical prompt takes about as long as moving to another thread and back.
  private static let maximumInlineBytes = 256 << 10
  /// Translating one JSON value costs about as much as parsing this many bytes of text.
  static let bytesPerValue = 32

  /// Runs `work` inline if its input is small, and otherwise on the global concurrent executor.
  package static func run<Result, Failure: Error>(
    byteCount: Int, _ work: () throws(Failure) -> Result
  ) async throws(Failure) -> Result {
    if byteCount <= maximumInlineBytes { return try work() }
    return try await withTaskExecutorPreference(globalConcurrentExecutor) {
      () async throws(Failure) in try work()
    }
  }
}
