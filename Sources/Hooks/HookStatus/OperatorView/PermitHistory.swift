import Coordination
package import PodContract
import Synchronization

/// Records each semaphore's permit usage for the last hour, in 30-second steps.
package final class PermitHistory: Sendable {
  private struct Samples {
    /// The step number of the last value.
    var step: Int
    /// One value per step; -1 means unknown.
    var values: [Int32] = []
  }

  static let steps = 120
  static let stepDuration = Duration.seconds(30)

  private let samples = Mutex<[NamespacedKey: Samples]>([:])

  package init() {}

  /// Records a sample. Each step keeps its maximum.
  ///
  /// - Parameter now: The monotonic time.
  package func record(_ inUse: Int, of key: NamespacedKey, at now: Duration) {
    let step = Self.step(now)
    samples.withLock { samples in
      var series = samples[key] ?? Samples(step: step - 1)
      let missed = min(step - series.step, Self.steps)
      if missed > 0 {
        series.values += Array(repeating: -1, count: missed)
        series.values.removeFirst(max(series.values.count - Self.steps, 0))
        series.step = step
      }
      if let last = series.values.indices.last {
        series.values[last] = max(series.values[last], Int32(clamping: inUse))
      }
      samples[key] = series
    }
  }

  /// Drops the samples of a semaphore.
  package func forget(_ key: NamespacedKey) { samples.withLock { $0[key] = nil } }

  /// One value per step, oldest first. Empty if the key has no samples.
  func values(of key: NamespacedKey, at now: Duration) -> [Int?] {
    guard let series = samples.withLock({ $0[key] }) else { return [] }
    let missed = min(max(Self.step(now) - series.step, 0), Self.steps)
    let values = series.values.map { $0 < 0 ? nil : Int($0) } + Array(repeating: nil, count: missed)
    return Array(repeating: nil, count: max(Self.steps - values.count, 0))
      + values.suffix(Self.steps)
  }

  /// Seconds since the current step began.
  static func stepAge(at now: Duration) -> Int {
    Int((now - stepDuration * step(now)).components.seconds)
  }

  private static func step(_ now: Duration) -> Int { Int(now / stepDuration) }
}
