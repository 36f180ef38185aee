import Coordination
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
  private static let stepTime = Duration.seconds(30)

  private let samples = Mutex<[NamespacedKey: Samples]>([:])

  /// Records a sample. Each step keeps its maximum.
  func record(_ inUse: Int, of key: NamespacedKey, at now: Duration) {
    let step = Self.step(now)
    samples.withLock { samples in
      var known = samples[key] ?? Samples(step: step - 1)
      let missed = min(step - known.step, Self.steps)
      if missed > 0 {
        known.values += Array(repeating: -1, count: missed)
        known.values.removeFirst(max(known.values.count - Self.steps, 0))
        known.step = step
      }
      if let last = known.values.indices.last {
        known.values[last] = max(known.values[last], Int32(clamping: inUse))
      }
      samples[key] = known
    }
  }

  func forget(_ key: NamespacedKey) { samples.withLock { $0[key] = nil } }

  /// One value per step, oldest first. Empty if the key has no samples.
  func values(of key: NamespacedKey, at now: Duration) -> [Int?] {
    guard let known = samples.withLock({ $0[key] }) else { return [] }
    let missed = min(max(Self.step(now) - known.step, 0), Self.steps)
    let values = known.values.map { $0 < 0 ? nil : Int($0) } + Array(repeating: nil, count: missed)
    return Array(repeating: nil, count: max(Self.steps - values.count, 0))
      + values.suffix(Self.steps)
  }

  private static func step(_ now: Duration) -> Int { Int(now / stepTime) }
}
