/// Work that takes as long as its text is long.
enum LongWork {
  /// Some tenths of a millisecond.
  private static let longestOnLoop = 64 << 10

  /// Runs short work where it is, on the event loop of a connection, and long work elsewhere, so that
  /// the other connections of the loop do not wait for it.
  ///
  /// - Parameter bytes: how long the text is.
  static func run<Result, Failure: Error>(
    on bytes: Int, _ work: () throws(Failure) -> Result
  ) async throws(Failure) -> Result {
    if bytes <= longestOnLoop { return try work() }
    return try await withTaskExecutorPreference(globalConcurrentExecutor) {
      () async throws(Failure) in try work()
    }
  }
}
