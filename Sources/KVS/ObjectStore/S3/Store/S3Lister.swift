/// Lists the keys in an S3 bucket, leaving out values whose time to live has expired. That costs
/// one `HeadObject` request per entry, which returns the object's metadata (its `record`).
struct S3Lister: Sendable {
  /// The maximum number of concurrent requests with which one listing checks for expiry.
  private static let maximumChecks = 16

  let bucket: S3Bucket
  let metadata: S3MetadataReader

  func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    if Task.isCancelled { throw .cancelled }
    let limit = min(max(request.limit, 1), ListRequest.maximumLimit)
    let capabilities = await bucket.readCapabilities
    var cursor = S3ListCursor(request, of: bucket, capabilities)
    var entries: [ListPage.Entry] = []
    var skipped = 0
    while entries.count <= limit {
      let count = max(limit + 1 - entries.count, min(skipped, Self.maximumChecks))
      var candidates: [S3ListCursor.Candidate] = []
      while candidates.count < count, let next = try await cursor.next() { candidates.append(next) }
      if candidates.isEmpty { return ListPage(entries: entries) }
      let live = try await liveEntries(among: candidates, capabilities)
      skipped += candidates.count - live.count
      entries += live
    }
    entries.removeLast(entries.count - limit)
    return ListPage(entries: entries, next: entries.last?.name)
  }

  private func liveEntries(
    among candidates: [S3ListCursor.Candidate], _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> [ListPage.Entry] {
    typealias Check = Result<(index: Int, entry: ListPage.Entry?), ObjectStoreError>
    let outcome: Result<[ListPage.Entry], ObjectStoreError> = await withTaskGroup(of: Check.self) {
      group in
      var entries = [ListPage.Entry?](repeating: nil, count: candidates.count)
      do throws(ObjectStoreError) {
        for (index, candidate) in candidates.enumerated() {
          if index >= Self.maximumChecks, let done = try await group.next()?.get() {
            entries[done.index] = done.entry
          }
          group.addTask {
            do throws(ObjectStoreError) {
              return .success((index, try await self.liveEntry(candidate, capabilities)))
            } catch {
              return .failure(error)
            }
          }
        }
        while let done = try await group.next()?.get() { entries[done.index] = done.entry }
        return .success(entries.compactMap { $0 })
      } catch {
        group.cancelAll()
        return .failure(error)
      }
    }
    return try outcome.get()
  }

  /// Returns the entry for a candidate that has a value. S3's listings do not include the expiry.
  private func liveEntry(
    _ candidate: S3ListCursor.Candidate, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> ListPage.Entry? {
    let name: String
    // The entry to return if the object's expiry cannot be checked.
    var unchecked: ListPage.Entry?
    switch candidate {
    case .prefix(let prefix):
      var cursor = S3ListCursor(ListRequest(prefix: prefix, limit: 4), of: bucket, capabilities)
      while let next = try await cursor.next() {
        if try await liveEntry(next, capabilities) != nil { return .prefix(prefix) }
      }
      return nil
    case .directory(let directory): name = directory
    case .object(let object):
      name = object.key
      unchecked = .object(object)
    }
    guard let key = try? ObjectKey(name) else { return unchecked }
    let found = try await metadata.lookUp(key)
    if found.isRefused { return unchecked }
    guard let record = found.record, metadata.isLive(record, key) else { return nil }
    return .object(ListedObject(key, record.info))
  }

}
