/// The container of each value in a document, so that finding a path takes one step per level.
struct JSONPathIndex {
  private struct Location {
    /// The tape index of the array or object.
    var container: UInt32 = 0
    /// The position in an array, or the tape index of the key in an object.
    var step: UInt32 = 0
  }

  /// One location for each tape entry. A key has that of its value.
  private var locations: [Location]

  init(_ storage: JSONStorage) {
    locations = Array(repeating: Location(), count: storage.tape.count)
    for (container, entry) in storage.tape.enumerated() where entry.next > container + 1 {
      let node = JSONNode(storage: storage, index: container)
      for (position, element) in node.children(of: .array).enumerated() {
        locations[element] = Location(container: UInt32(container), step: UInt32(position))
      }
      for key in node.children(of: .object) {
        locations[key] = Location(container: UInt32(container), step: UInt32(key))
        locations[key + 1] = locations[key]
      }
    }
  }

  /// Returns the member names and array positions that lead from the root to `node`.
  func path(to node: JSONNode) -> [String] {
    var steps: [String] = []
    var index = node.index
    while index != 0 {
      let step = Int(locations[index].step)
      index = Int(locations[index].container)
      let isMember = node.storage.tape[index].kind == .object
      steps.append(isMember ? node.storage.string(at: step) : String(step))
    }
    return steps.reversed()
  }
}
