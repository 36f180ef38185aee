/// How many of the calls of late were slow, counted in slots of time: as many as the window has, so
/// the window is up to one slot shorter than it is set.
struct CallWindow: Sendable, Hashable {
  struct Slot: Sendable, Hashable {
    /// Its start, in lengths of a slot.
    var index: Int64
    var total: Int
    var slow: Int
  }

  /// By time.
  private(set) var slots: [Slot] = []

  /// Since the last count.
  var totals: (total: Int, slow: Int) {
    slots.reduce(into: (0, 0)) { totals, slot in
      totals.0 += slot.total
      totals.1 += slot.slow
    }
  }

  /// Counts one call, and forgets those out of the window.
  mutating func count(isSlow: Bool, at now: Int64, slotMilliseconds: Int64) {
    let current = now / slotMilliseconds
    var kept: [Slot] = []
    let call = Slot(index: current, total: 1, slow: isSlow ? 1 : 0)
    for slot in slots + [call] where slot.index > current - CircuitConfiguration.slots {
      // A clock that was set back leaves slots in the future: those count as now.
      let index = min(slot.index, current)
      if let last = kept.last, last.index == index {
        kept[kept.count - 1].total += slot.total
        kept[kept.count - 1].slow += slot.slow
      } else {
        kept.append(Slot(index: index, total: slot.total, slow: slot.slow))
      }
    }
    slots = kept
  }
}
