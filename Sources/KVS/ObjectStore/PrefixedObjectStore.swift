import ServiceLifecycle

/// Wraps a storage backend and adds a prefix to every key, as for `--store s3://bucket/prefix`.
package struct PrefixedObjectStore: ObjectStore {
  private let base: any ObjectStore
  private let prefix: String

  /// - Parameter prefix: Ends with a slash.
  package init(_ base: any ObjectStore, prefix: String) {
    self.base = base
    self.prefix = prefix
  }

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    try await base.read(prefixed(key), request, use)
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    try await base.head(prefixed(key), request)
  }

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    try await base.write(prefixed(key), request, from: source)
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    try await base.delete(prefixed(key), if: condition)
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    var request = request
    request.prefix = prefix + request.prefix
    // An object named like the prefix itself is a folder marker, not a key.
    request.after = prefix + (request.after ?? "")
    let page = try await base.list(request)
    let entries = page.entries.map { entry -> ListPage.Entry in
      switch entry {
      case .prefix(let name): return .prefix(stripped(name))
      case .object(var object):
        object.key = stripped(object.key)
        return .object(object)
      }
    }
    return ListPage(entries: entries, next: page.next.map { stripped($0) })
  }

  package func check() async throws(ObjectStoreError) { try await base.check() }

  package func run() async throws { try await base.run() }

  private func prefixed(_ key: ObjectKey) throws(ObjectStoreError) -> ObjectKey {
    do throws(InvalidKey) {
      return try ObjectKey(prefix + key.text)
    } catch {
      let limit = ObjectKey.maximumLength - prefix.utf8.count
      throw ObjectStoreError(.invalidKey, "a key can have at most \(limit) bytes in this store")
    }
  }

  private func stripped(_ name: String) -> String {
    String(decoding: name.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
  }
}
