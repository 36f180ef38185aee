import NIOHTTP1
import ObjectStore

/// Lists the keys in the storage backend for clients. It hides lock records: the internal objects
/// in which ``StateLocks`` keeps OpenTofu and Terraform locks.
struct KeyListing {
  /// Sorts after every lock record.
  private static let endOfRecords = StateLocks.directory + "/~"

  /// The most keys, and bytes of keys, that one request can change.
  private static let maximumKeys = 100_000
  private static let maximumKeyBytes = 16 << 20

  let store: any ObjectStore

  /// Returns all keys below a directory, at any depth.
  ///
  /// - Throws: A 403 if there are too many for one request.
  func allKeys(below directory: String) async throws -> [ObjectKey] {
    if StateLocks.isReserved(directory) { return [] }
    let keys = try await store.collectKeys(
      below: directory,
      into: KeyCollector(maximumCount: Self.maximumKeys, maximumBytes: Self.maximumKeyBytes))
    if keys.isOverLimit {
      throw ErrorResponse(
        .forbidden,
        "one request can change at most \(Self.maximumKeys) keys, with \(Self.maximumKeyBytes) "
          + "bytes of names: nothing was changed")
    }
    return try keys.names.map { name in
      guard let key = try? ObjectKey(name) else {
        throw ErrorResponse(.conflict, "another tool stored a name here that is not a valid key")
      }
      return key
    }
  }

  /// Returns whether there is a key below a directory other than the root.
  func hasKeys(below directory: String) async throws -> Bool {
    if StateLocks.isReserved(directory) { return false }
    return try await store.collectKeys(below: directory, into: KeyCollector(maximumCount: 0))
      .isOverLimit
  }

  /// Returns a page that is as full as it would be without lock records.
  func page(_ request: ListRequest) async throws -> ListPage {
    var result = ListPage(entries: [])
    if StateLocks.isReserved(request.prefix) { return result }
    var rest = request
    while true {
      let page = try await store.list(rest)
      let countBefore = result.entries.count
      for entry in page.entries {
        if try await isVisible(entry) { result.entries.append(entry) }
      }
      result.next = page.next
      guard let next = page.next, result.entries.count - countBefore < page.entries.count else {
        return result
      }
      let isAmongRecords =
        next.utf8.starts(with: "\(StateLocks.directory)/".utf8)
        && next.utf8.lexicographicallyPrecedes(Self.endOfRecords.utf8)
      rest.after = isAmongRecords ? Self.endOfRecords : next
      rest.limit = request.limit - result.entries.count
    }
  }

  private func isVisible(_ entry: ListPage.Entry) async throws -> Bool {
    switch entry {
    case .object(let object): return !StateLocks.isReserved(object.key)
    case .prefix(let prefix):
      guard StateLocks.directory.utf8.starts(with: prefix.utf8) else {
        return !StateLocks.isReserved(prefix)
      }
      // A delimiter such as "." groups lock records together with ordinary keys.
      return try await !page(ListRequest(prefix: prefix, limit: 1)).entries.isEmpty
    }
  }
}
