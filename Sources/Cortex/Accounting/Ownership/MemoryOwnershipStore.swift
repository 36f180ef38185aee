import Synchronization

/// Keeps owners in memory, for a single replica.
final class MemoryOwnershipStore: OwnershipStore {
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

  init(capacity: Int = Ownership.capacity) { self.capacity = capacity }

  func add(_ names: [String], as claim: Ownership.Claim) {
    state.withLock { state in
      for name in names {
        let isNew = state.values[name]?[claim.owner] == nil
        if isNew || claim.replaces { state.values[name, default: [:]][claim.owner] = claim.value }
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
}
