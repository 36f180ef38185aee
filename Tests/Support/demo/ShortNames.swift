import Synchronization

/// Numbers Pods and nodes, so that the demo's lines stay short: `blue-1` on `node-1`.
final class ShortNames: Sendable {
  /// The number of Pods that each workload has had.
  private let counts = Mutex<[String: Int]>([:])

  /// Names the next Pod. Each Pod gets a node of its own.
  ///
  /// - Parameter generateName: The Pod's `metadata.generateName`, such as `blue-887f8jhxt5-`.
  func next(_ generateName: String) -> (pod: String, node: String) {
    let workload = String(generateName.prefix { $0 != "-" })
    return counts.withLock { counts in
      let number = counts[workload, default: 0] + 1
      counts[workload] = number
      let total = counts.values.reduce(0, +)
      return (pod: "\(workload)-\(number)", node: "node-\(total)")
    }
  }
}
