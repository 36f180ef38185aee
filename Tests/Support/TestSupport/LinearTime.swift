import Glibc

/// Checks that work takes time in proportion to the size of its input.
///
/// It compares two sizes by the CPU time of the calling thread, so neither the speed of the machine
/// nor its other load decides the result.
package enum LinearTime {
  package struct Failure: Error, CustomStringConvertible {
    package let description: String
  }

  private static let growth = 16
  /// Between the ratio of linear work, 16, and that of quadratic work, 256.
  private static let maximumRatio = 64

  /// Runs `work` on an input of `size`, and on one that is 16 times as large.
  ///
  /// - Parameters:
  ///   - name: Identifies the input in a failure.
  ///   - size: Large enough that quadratic work would cost at least as much as the linear work.
  ///   - input: Returns an input of the given size. Its time is not counted.
  ///   - work: Must not suspend, because only one thread is measured.
  /// - Throws: `Failure` if the larger input takes over 64 times as long, or the error of `work`.
  package static func require<Input>(
    _ name: String, from size: Int, input: (Int) -> Input, work: (Input) async throws -> Void
  ) async throws {
    // Cold caches and interrupts only add time, so the fastest of three runs counts.
    let smallInput = input(size)
    var small = Duration.seconds(3600)
    for _ in 0..<3 { small = min(small, try await cpuTime(of: work, on: smallInput)) }
    let largeInput = input(size * growth)
    var large = Duration.seconds(3600)
    for _ in 0..<3 {
      large = min(large, try await cpuTime(of: work, on: largeInput))
      if large <= small * maximumRatio { return }
    }
    throw Failure(
      description: "\(name): size \(size) took \(small), but size \(size * growth) took \(large)")
  }

  private static func cpuTime<Input>(
    of work: (Input) async throws -> Void, on input: Input
  ) async throws -> Duration {
    let start = threadClock()
    try await work(input)
    let end = threadClock()
    guard start.thread == end.thread else {
      throw Failure(description: "the work moved to another thread")
    }
    return end.time - start.time
  }

  private static func threadClock() -> (thread: pthread_t, time: Duration) {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return (pthread_self(), Duration.seconds(time.tv_sec) + Duration.nanoseconds(time.tv_nsec))
  }
}
