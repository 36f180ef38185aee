/// A queue in which keys, such as namespaces, take turns (round robin). However many elements one
/// key has, they delay another key's next element by one turn.
package struct FairQueue<Element: Sendable>: Sendable {
  private struct Lanes {
    var urgent: [Element] = []
    var ordinary: [Element] = []

    var isEmpty: Bool { urgent.isEmpty && ordinary.isEmpty }
  }

  private let limitPerKey: Int
  private var lanes: [String: Lanes] = [:]
  /// The keys that have elements, in the order of their turns.
  private var turns: [String] = []

  /// Creates an empty queue.
  ///
  /// - Parameter limitPerKey: The most ordinary elements of one key, and the most urgent ones.
  package init(limitPerKey: Int) { self.limitPerKey = limitPerKey }

  /// Whether no key has an element.
  package var isEmpty: Bool { turns.isEmpty }

  /// Adds an element behind the others of its key.
  ///
  /// - Parameters:
  ///   - element: The element to add.
  ///   - key: Whose element it is.
  ///   - isUrgent: Puts it before the key's ordinary elements. It gains nothing over other keys.
  /// - Returns: False, without a change, if the key has reached its limit.
  package mutating func append(_ element: Element, for key: String, isUrgent: Bool = false) -> Bool
  {
    let count = isUrgent ? lanes[key]?.urgent.count : lanes[key]?.ordinary.count
    guard count ?? 0 < limitPerKey else { return false }
    if count == nil { turns.append(key) }
    if isUrgent {
      lanes[key, default: Lanes()].urgent.append(element)
    } else {
      lanes[key, default: Lanes()].ordinary.append(element)
    }
    return true
  }

  /// Removes the next element.
  ///
  /// - Parameter isEligible: Whether a key may have its turn now. Other keys keep their places.
  /// - Returns: The element and its key, or nil if no eligible key has one.
  package mutating func popFirst(
    where isEligible: (_ key: String) -> Bool = { _ in true }
  ) -> (key: String, element: Element)? {
    guard let index = turns.firstIndex(where: isEligible) else { return nil }
    let key = turns.remove(at: index)
    guard var own = lanes.removeValue(forKey: key) else { return nil }
    let element = own.urgent.isEmpty ? own.ordinary.removeFirst() : own.urgent.removeFirst()
    if !own.isEmpty {
      lanes[key] = own
      turns.append(key)
    }
    return (key, element)
  }

  /// Removes the elements of `key` that match.
  package mutating func removeAll(of key: String, where matches: (Element) -> Bool) {
    lanes[key]?.urgent.removeAll(where: matches)
    lanes[key]?.ordinary.removeAll(where: matches)
    guard lanes[key]?.isEmpty == true else { return }
    lanes[key] = nil
    turns.removeAll { $0 == key }
  }
}
