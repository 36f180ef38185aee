/// Collects the names of keys until they exceed a limit.
package struct KeyCollector: Sendable {
  private let maximumCount: Int
  private let maximumBytes: Int
  private var bytes = 0
  /// All keys in byte order, unless ``isOverLimit``.
  package internal(set) var names: [String] = []

  package init(maximumCount: Int, maximumBytes: Int = .max) {
    self.maximumCount = maximumCount
    self.maximumBytes = maximumBytes
  }

  package var isOverLimit: Bool { names.count > maximumCount || bytes > maximumBytes }

  /// The size of a page that has no more keys than it takes to exceed the limit.
  var pageSize: Int { min(maximumCount - names.count, ListRequest.maximumLimit - 1) + 1 }

  mutating func add(_ name: String) {
    names.append(name)
    bytes += name.utf8.count
  }
}
