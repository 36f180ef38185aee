import Core
import FoundationEssentials

/// The leader's report about one key, as one namespace may see it. It is the `status` of a `Lock` or a
/// `Semaphore`, whose definition in the chart describes each field.
package struct KeyStatus: Sendable, Equatable, Codable {
  /// Whether the key's application runs.
  package enum State: String, Sendable, Codable {
    case running = "Running"
    /// A workload wants the key, and no application runs.
    case down = "Down"
    /// The application runs only in Pods without the key.
    case unguarded = "Unguarded"
    /// Other namespaces use the key, or its Pods wait for something else.
    case waiting = "Waiting"
  }

  /// A Pod that holds the key.
  package struct Holder: Sendable, Equatable, Codable {
    let name: String
    let node: String?
    let state: String

    package init(name: String, node: String?, state: String) {
      self.name = name.truncated(toBytes: 253)
      self.node = node?.truncated(toBytes: 253)
      self.state = state
    }
  }

  /// Why a workload or a Pod does not run.
  package struct Problem: Sendable, Hashable, Codable {
    /// `Kind/name`.
    package let object: String
    package let message: String

    package init(object: String, message: String) {
      self.object = object
      self.message = message.oneLine(to: 640)
    }
  }

  /// A `metav1.Condition`.
  private struct Condition: Equatable, Codable {
    let type: String
    let status: String
    let reason: String
    let message: String
    let lastTransitionTime: String
  }

  static let maximumKeyBytes = 512
  /// An object must stay below 16 KiB, with its metadata.
  private static let maximumBytes = 10 << 10

  package let key: String
  package var state = State.running
  /// In RFC 3339.
  package var since: String?
  package var holders: [Holder] = []
  package var witness: String?
  package var held = 0
  package var limit: Int?
  package var waiting = 0
  package var queue: [String] = []
  package var problems: [Problem] = []
  private var conditions: [Condition] = []

  package init(key: String) { self.key = key.truncated(toBytes: Self.maximumKeyBytes) }

  var encoded: [UInt8] { Array((try? JSONEncoder().encode(self)) ?? Data()) }

  /// The API server writes each of `<`, `>` and `&` as six bytes.
  private var size: Int { encoded.reduce(0) { $0 + ("<>&".utf8.contains($1) ? 6 : 1) } }

  /// Adds the times and the condition, and shortens the lists to the size limit.
  ///
  /// - Parameters:
  ///   - earlier: The key's last report, whose times stay while its state does.
  ///   - now: In RFC 3339.
  package mutating func complete(after earlier: KeyStatus?, now: String) {
    since = since ?? (earlier?.state == state ? earlier?.since : nil) ?? now
    let isOnlyUnready = Set(holders.map(\.state)) == ["NotReady"]
    let isReady = state == .running && !isOnlyUnready
    let status = isReady ? "True" : "False"
    let last = earlier?.conditions.first { $0.status == status }
    let message = problems.first.map { "\($0.object): \($0.message)" }
    conditions = [
      Condition(
        type: "Ready", status: status, reason: state.rawValue, message: message ?? "",
        lastTransitionTime: last?.lastTransitionTime ?? now)
    ]
    var length = max(holders.count, queue.count, problems.count)
    while size > Self.maximumBytes, length > 1 {
      length = length * 2 / 3
      holders = Array(holders.prefix(length))
      queue = Array(queue.prefix(length))
      problems = Array(problems.prefix(length))
    }
  }
}
