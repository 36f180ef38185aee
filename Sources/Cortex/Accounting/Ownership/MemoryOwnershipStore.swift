import JSON
import Synchronization

/// Keeps owners in memory, for a single replica.
final class MemoryOwnershipStore: OwnershipStore, SavedTable {
  private struct Group: Hashable {
    let owner: String
    let kind: String
  }

  private struct State {
    /// By name and owner.
    var values: [String: [String: String]] = [:]
    /// Oldest first.
    var groups: [Group: ArraySlice<String>] = [:]
    var count = 0
    /// The additions that are not saved yet, in order. Nil unless they are saved.
    var changes: [[JSONValue]]?

    mutating func evict() {
      guard let group = groups.max(by: { $0.value.count < $1.value.count })?.key,
        let name = groups[group]?.popFirst()
      else { return }
      values[name]?[group.owner] = nil
      if values[name]?.isEmpty == true { values[name] = nil }
      if groups[group]?.isEmpty == true { groups[group] = nil }
      count -= 1
    }
  }

  private let capacity: Int
  private let state = Mutex(State())

  /// The table's name in the state file.
  static let name = "owner"

  init(capacity: Int = Ownership.capacity) { self.capacity = capacity }

  func add(_ names: [String], as claim: Ownership.Claim) {
    state.withLock { state in
      for name in names {
        let isNew = state.values[name]?[claim.owner] == nil
        guard isNew || claim.replaces else { continue }
        state.values[name, default: [:]][claim.owner] = claim.value
        state.changes?.append([name, claim.owner, claim.kind, claim.value].map(JSONValue.string))
        guard isNew else { continue }
        state.groups[Group(owner: claim.owner, kind: claim.kind), default: []].append(name)
        state.count += 1
        if state.count > capacity { state.evict() }
      }
    }
  }

  func find(_ names: [String], for owner: String) -> [Ownership] {
    state.withLock { state in
      names.map { name in
        guard let owners = state.values[name] else { return .unknown }
        return owners[owner].map(Ownership.own) ?? .foreign
      }
    }
  }

  func takeChanges(_ body: ([JSONValue]) -> Void) {
    state.withLock { exchange(&$0.changes, with: []) }?.forEach(body)
  }

  /// A record has the name, the owner, the kind and the value.
  func forEachRecord(_ body: ([JSONValue]) -> Void) {
    let (values, groups) = state.withLock { ($0.values, $0.groups) }
    for (group, names) in groups {
      for name in names {
        guard let value = values[name]?[group.owner] else { continue }
        body([name, group.owner, group.kind, value].map(JSONValue.string))
      }
    }
  }

  func restore(_ fields: [JSONNode]) -> Bool {
    let texts = fields.compactMap(\.string)
    guard fields.count == 4, texts.count == 4 else { return false }
    add([texts[0]], as: .init(owner: texts[1], kind: texts[2], value: texts[3], replaces: true))
    return true
  }
}
