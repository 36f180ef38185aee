/// Keeps CPU-bound work on large inputs, such as parsing, off the event loop.
enum CPUOffload {
  /// Processing this many bytes takes a few tenths of a millisecond.
  private static let maximumInlineBytes = 64 << 10

  /// Runs `work` inline if its input is small, and otherwise on the global concurrent executor.
  static func run<Result, Failure: Error>(
    byteCount: Int, _ work: () throws(Failure) -> Result
  ) async throws(Failure) -> Result {
    if byteCount <= maximumInlineBytes { return try work() }
    return try await withTaskExecutorPreference(globalConcurrentExecutor) {
      () async throws(Failure) in try work()
    }
  }
}
