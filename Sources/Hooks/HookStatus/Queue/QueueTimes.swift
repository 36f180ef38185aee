import JSON
import PodContract

/// The times that a hook keeps in the annotations of a Job or a gated Pod, so that its next leader knows
/// them. They are in Unix milliseconds.
package struct QueueTimes: Sendable, Equatable {
  /// When the entry's start timeout began. Nil while its application runs.
  package var idleSince: Int?
  /// When the entry last gave way, unless it has run since. All hooks share this annotation, so that an
  /// entry gives up its lock and its permits in one write.
  package var requeuedAt: Int?

  /// Whether the entry has given way, and has not been admitted again.
  package var isRequeued: Bool { requeuedAt.map { idleSince ?? 0 <= $0 } ?? false }

  package init() {}

  /// Reads the times of the hook that has the label `queue`. A malformed value counts as absent.
  init(_ annotations: JSONNode?, queue: String) throws(JSONError) {
    func time(_ name: String) throws(JSONError) -> Int? {
      try annotations?.field(name)?.string.flatMap { Int($0) }.flatMap {
        0..<1 << 48 ~= $0 ? $0 : nil
      }
    }
    idleSince = try time(HookIdentity.name("idle-since", besideQueueLabel: queue))
    requeuedAt = try time(HookIdentity.requeuedAtAnnotation)
  }
}
