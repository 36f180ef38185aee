/// How many of the calls of late were slow, counted in slots of time: as many as the window has, so
/// the window is up to one slot shorter than it is set.
struct CallWindow: Sendable, Hashable {
  struct Slot: Sendable, Hashable {
    /// Its start, in lengths of a slot.
    var index: Int64
    var judged: Int
    var slow: Int
  }

  /// By time.
  private(set) var slots: [Slot] = []

  /// Since the last count.
  var totals: (judged: Int, slow: Int) {
    slots.reduce(into: (0, 0)) { totals, slot in
      totals.0 += slot.judged
      totals.1 += slot.slow
    }
  }

  /// Counts one call, and forgets those out of the window.
  mutating func count(isSlow: Bool, at now: Int64, slotLength: Int64) {
    let current = now / slotLength
    var kept: [Slot] = []
    let call = Slot(index: current, judged: 1, slow: isSlow ? 1 : 0)
    for slot in slots + [call] where slot.index > current - CircuitRules.slots {
      // A clock that was set back leaves slots in the future: those count as now.
      let index = min(slot.index, current)
      if let last = kept.last, last.index == index {
        kept[kept.count - 1].judged += slot.judged
        kept[kept.count - 1].slow += slot.slow
      } else {
        kept.append(Slot(index: index, judged: slot.judged, slow: slot.slow))
      }
    }
    slots = kept
  }
}
