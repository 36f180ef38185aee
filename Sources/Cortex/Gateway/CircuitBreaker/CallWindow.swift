/// The circuit breaker's sliding window of total and slow calls. It counts in slots (time buckets
/// of equal length), so the effective window is up to one slot shorter than configured.
struct CallWindow: Sendable, Hashable {
  struct Slot: Sendable, Hashable {
    /// The start time divided by the slot length.
    var index: Int64
    var total: Int
    var slow: Int
  }

  /// Oldest first.
  private(set) var slots: [Slot] = []

  /// The totals as of the last `count` call.
  var totals: (total: Int, slow: Int) {
    slots.reduce(into: (0, 0)) { totals, slot in
      totals.0 += slot.total
      totals.1 += slot.slow
    }
  }

  /// Counts a call and drops the slots that have left the window.
  mutating func count(isSlow: Bool, at now: Int64, slotMilliseconds: Int64) {
    let current = now / slotMilliseconds
    var kept: [Slot] = []
    let call = Slot(index: current, total: 1, slow: isSlow ? 1 : 0)
    for slot in slots + [call] where slot.index > current - CircuitConfiguration.slots {
      // If the clock was set back, slots in the future count as the current one.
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
