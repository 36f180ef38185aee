import JSON

/// One Pod of a StatefulSet that has a key for each, as far as the StatefulSet's status tells.
package struct Member: Sendable, Equatable {
  /// The Pod's name.
  package let name: String
  /// Whether the status shows that the Pod exists, with or without the key.
  let isCounted: Bool
  /// Whether enough Pods are Ready that the StatefulSet would create this one.
  let isDue: Bool
}

/// The fields of a StatefulSet from which its ``Member``s follow.
struct MemberCounts: Sendable, Equatable {
  /// The controller keeps a key for each member.
  private static let maximumMembers = 1000

  private let firstOrdinal: Int
  private let wanted: Int
  private let existing: Int
  private let ready: Int
  private let updated: Int

  init(_ statefulSet: JSONNode) throws(JSONError) {
    func count(_ name: String) throws(JSONError) -> Int {
      max(try statefulSet.field("status", name)?.integer ?? 0, 0)
    }
    firstOrdinal = try statefulSet.field("spec", "ordinals", "start")?.integer ?? 0
    wanted = max(try statefulSet.field("spec", "replicas")?.integer ?? 1, 0)
    existing = try count("replicas")
    ready = try count("readyReplicas")
    updated = try count("updatedReplicas")
  }

  /// Returns at most one more than the StatefulSet has Pods, so that a number in a spec costs no memory.
  func members(of statefulSet: String, isOrdered: Bool) -> [Member] {
    (0..<min(wanted, existing + 1, Self.maximumMembers)).map { index in
      // A rolling update replaces the highest ordinal first.
      Member(
        name: "\(statefulSet)-\(firstOrdinal + index)",
        isCounted: existing >= wanted || index < existing - updated,
        isDue: !isOrdered || index <= ready)
    }
  }
}
