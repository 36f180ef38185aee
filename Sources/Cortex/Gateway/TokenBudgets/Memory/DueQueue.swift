/// Elements by the time at which they are due: a binary heap.
struct DueQueue<Element: Sendable>: Sendable {
  private var heap: [(due: Int64, element: Element)] = []

  var count: Int { heap.count }

  mutating func insert(_ element: Element, due: Int64) {
    heap.append((due, element))
    var child = heap.count - 1
    while child > 0, heap[child].due < heap[(child - 1) / 2].due {
      heap.swapAt(child, (child - 1) / 2)
      child = (child - 1) / 2
    }
  }

  /// The element that was due first, if one is due.
  mutating func next(now: Int64) -> Element? {
    guard let first = heap.first, first.due <= now, let last = heap.popLast() else { return nil }
    if heap.isEmpty { return first.element }
    heap[0] = last
    var parent = 0
    while true {
      var least = parent
      for child in [2 * parent + 1, 2 * parent + 2] where child < heap.count {
        if heap[child].due < heap[least].due { least = child }
      }
      if least == parent { return first.element }
      heap.swapAt(parent, least)
      parent = least
    }
  }
}
