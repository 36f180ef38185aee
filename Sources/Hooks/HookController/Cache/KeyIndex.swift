import PodContract

/// Objects by their keys and UIDs.
struct KeyIndex<Object: Sendable>: Sendable {
  private(set) var byKey: [NamespacedKey: [String: Object]] = [:]
  private var keysByUID: [String: NamespacedKey] = [:]

  var count: Int { keysByUID.count }

  subscript(uid uid: String) -> Object? { keysByUID[uid].flatMap { byKey[$0]?[uid] } }

  subscript(key: NamespacedKey) -> [Object] { byKey[key].map { Array($0.values) } ?? [] }

  /// Adds, replaces or moves an object, and returns the key that it had.
  @discardableResult
  mutating func set(_ object: Object, uid: String, key: NamespacedKey) -> NamespacedKey? {
    let old = remove(uid)
    keysByUID[uid] = key
    byKey[key, default: [:]][uid] = object
    return old
  }

  /// Removes an object, and returns the key that it had.
  @discardableResult
  mutating func remove(_ uid: String) -> NamespacedKey? {
    guard let key = keysByUID.removeValue(forKey: uid) else { return nil }
    byKey[key]?[uid] = nil
    if byKey[key]?.isEmpty == true { byKey[key] = nil }
    return key
  }
}
