/// Makes a page of the keys that a store finds in order: folds them, counts them, and says where to
/// look on.
package struct ListPageBuilder {
  private let prefix: [UInt8]
  private let delimiter: [UInt8]
  private let limit: Int
  /// What the request comes after.
  private let start: ListPosition
  private var entries: [ListPage.Entry] = []
  private var hasMore = false
  /// Where the next key has to be looked for. What comes before needs no ``add(_:)``.
  package private(set) var position: ListPosition

  package init(_ request: ListRequest) {
    prefix = Array(request.prefix.utf8)
    delimiter = request.delimiter.map { Array($0.utf8) } ?? []
    limit = min(max(request.limit, 1), ListRequest.maximumLimit)
    start = request.after.map { .after(Array($0.utf8)) } ?? .start
    position = start
  }

  /// Adds a key that has the prefix of the request and comes after ``position``.
  ///
  /// - Returns: whether there is room for more.
  package mutating func add(_ object: ListedObject) -> Bool {
    let key = Array(object.key.utf8)
    let commonPrefix = Self.commonPrefix(key, after: prefix, at: delimiter)
    let isListed = commonPrefix.map { start.isBefore($0) } ?? true
    if isListed && entries.count == limit {
      hasMore = true
      return false
    }
    if let commonPrefix {
      position = .past(commonPrefix)
      if isListed { entries.append(.prefix(String(decoding: commonPrefix, as: UTF8.self))) }
    } else {
      position = .after(key)
      entries.append(.object(object))
    }
    return true
  }

  package var page: ListPage {
    ListPage(entries: entries, next: hasMore ? entries.last?.name : nil)
  }

  /// Returns `key` through the first delimiter after the prefix, or nil if it has none there.
  static func commonPrefix(_ key: [UInt8], after prefix: [UInt8], at delimiter: [UInt8]) -> [UInt8]?
  {
    guard !delimiter.isEmpty, key.count >= prefix.count + delimiter.count else { return nil }
    for start in prefix.count...(key.count - delimiter.count)
    where key[start...].starts(with: delimiter) {
      return Array(key[..<(start + delimiter.count)])
    }
    return nil
  }
}

/// How far a listing has come, in the order of bytes.
package enum ListPosition: Sendable, Hashable {
  case start
  /// Behind this, which need not be a key.
  case after([UInt8])
  /// Behind all that begins with this.
  case past([UInt8])

  /// Whether a key is still to come.
  package func isBefore(_ key: [UInt8]) -> Bool {
    switch self {
    case .start: true
    case .after(let last): last.lexicographicallyPrecedes(key)
    case .past(let prefix):
      prefix.lexicographicallyPrecedes(key) && !key.starts(with: prefix)
    }
  }

  /// Whether one of the keys that begin with `prefix` may be still to come.
  package func mayBeBefore(keysWith prefix: [UInt8]) -> Bool {
    switch self {
    case .start: true
    case .after(let last):
      last.starts(with: prefix) || last.lexicographicallyPrecedes(prefix)
    case .past(let past):
      if prefix.starts(with: past) {
        false
      } else {
        past.starts(with: prefix) || past.lexicographicallyPrecedes(prefix)
      }
    }
  }
}
