/// Builds one page of a key listing from keys in byte order. As in S3, keys that are equal through
/// the delimiter are grouped into one common prefix.
package struct ListPageBuilder {
  private let prefix: [UInt8]
  private let delimiter: [UInt8]
  private let limit: Int
  /// The position that the request starts from.
  private let start: ListPosition
  private var entries: [ListPage.Entry] = []
  private var hasMore = false
  /// The current position. The caller can skip all keys before it.
  package private(set) var position: ListPosition

  package init(_ request: ListRequest) {
    prefix = Array(request.prefix.utf8)
    delimiter = request.delimiter.map { Array($0.utf8) } ?? []
    limit = min(max(request.limit, 1), ListRequest.maximumLimit)
    start = request.after.map { .after(Array($0.utf8)) } ?? .start
    position = start
  }

  /// Adds a key that has the request's prefix and sorts after ``position``.
  ///
  /// - Returns: False if the page is full, in which case the key was not added.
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

  /// Whether all keys that begin with these bytes belong to one common prefix.
  func groups(keysWith start: [UInt8]) -> Bool {
    Self.commonPrefix(start, after: prefix, at: delimiter) != nil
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

/// A position in a listing, in byte order.
package enum ListPosition: Sendable, Hashable {
  case start
  /// After these bytes, which need not be a key.
  case after([UInt8])
  /// After all keys with this prefix.
  case past([UInt8])

  /// Bytes that sort before all keys after this position, and after as many others as possible.
  var lowerBound: [UInt8] {
    switch self {
    case .start: []
    case .after(let last): last
    // UTF-8 does not have this byte.
    case .past(let prefix): prefix + [0xff]
    }
  }

  /// Whether this position is before a key.
  package func isBefore(_ key: [UInt8]) -> Bool {
    switch self {
    case .start: true
    case .after(let last): last.precedes(key)
    case .past(let prefix):
      prefix.lexicographicallyPrecedes(key) && !key.starts(with: prefix)
    }
  }

  /// Whether some key with `prefix` may sort after this position.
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
