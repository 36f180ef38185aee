/// Lists the keys in an S3 bucket, leaving out values whose time to live has expired.
///
/// S3's listings have neither an object's expiry nor the time of the client's file. Where one of them
/// matters, each key costs a `HeadObject` request, which returns the object's metadata (its `record`).
struct S3Lister: Sendable {
  /// The maximum number of concurrent requests with which one listing checks for expiry.
  private static let maximumChecks = 16

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let index: S3ExpiryIndex

  /// What one listing needs to know about its candidates.
  private struct Checks: Sendable {
    let capabilities: S3Capabilities
    let needsFileTimes: Bool
    /// Whether every object's metadata is needed.
    let looksUpAll: Bool
    let recordsPrefix: String

    /// Returns the entry of a candidate if the server's listing alone shows that it has a value.
    func certainEntry(_ candidate: S3ListCursor.Candidate) -> ListPage.Entry? {
      if looksUpAll { return nil }
      switch candidate {
      case .object(let object):
        let hasSlash = object.key.utf8.last == UInt8(ascii: "/")
        let mayBeDirectory = object.etag.text.isEmpty || (capabilities.hasDirectories && hasSlash)
        return mayBeDirectory || S3Marker.mayBe(object) ? nil : .object(object)
      case .prefix(let prefix):
        // Other servers can list an empty directory.
        let mayHaveRecords =
          recordsPrefix.utf8.starts(with: prefix.utf8)
          || prefix.utf8.starts(with: recordsPrefix.utf8)
        return capabilities.isStandard && !mayHaveRecords ? .prefix(prefix) : nil
      case .directory: return nil
      }
    }
  }

  func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    if Task.isCancelled { throw .cancelled }
    let limit = min(max(request.limit, 1), ListRequest.maximumLimit)
    let capabilities = await bucket.readCapabilities
    // The index is read first, because an entry outlasts its object.
    let looksUpAll = request.needsFileTimes ? true : await index.mayHaveKeys(capabilities)
    let checks = Checks(
      capabilities: capabilities, needsFileTimes: request.needsFileTimes, looksUpAll: looksUpAll,
      recordsPrefix: bucket.recordsPrefix)
    var cursor = S3ListCursor(request, of: bucket, capabilities)
    var entries: [ListPage.Entry] = []
    var skipped = 0
    while entries.count <= limit {
      let count = max(limit + 1 - entries.count, min(skipped, Self.maximumChecks))
      var candidates: [S3ListCursor.Candidate] = []
      while candidates.count < count, let next = try await cursor.next() { candidates.append(next) }
      if candidates.isEmpty { return ListPage(entries: entries) }
      let live = try await liveEntries(among: candidates, checks)
      skipped += candidates.count - live.count
      entries += live
    }
    entries.removeLast(entries.count - limit)
    return ListPage(entries: entries, next: entries.last?.name)
  }

  private func liveEntries(
    among candidates: [S3ListCursor.Candidate], _ checks: Checks
  ) async throws(ObjectStoreError) -> [ListPage.Entry] {
    typealias Check = Result<(index: Int, entry: ListPage.Entry?), ObjectStoreError>
    let outcome: Result<[ListPage.Entry], ObjectStoreError> = await withTaskGroup(of: Check.self) {
      group in
      var entries = candidates.map { checks.certainEntry($0) }
      let uncertain = entries.indices.filter { entries[$0] == nil }
      do throws(ObjectStoreError) {
        for (started, index) in uncertain.enumerated() {
          let candidate = candidates[index]
          if started >= Self.maximumChecks, let done = try await group.next()?.get() {
            entries[done.index] = done.entry
          }
          group.addTask {
            do throws(ObjectStoreError) {
              return .success((index, try await self.liveEntry(candidate, checks)))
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

  /// Returns the entry for a candidate that has a value.
  private func liveEntry(
    _ candidate: S3ListCursor.Candidate, _ checks: Checks
  ) async throws(ObjectStoreError) -> ListPage.Entry? {
    if let entry = checks.certainEntry(candidate) { return entry }
    let name: String
    // The entry to return if the object's expiry cannot be checked.
    var unchecked: ListPage.Entry?
    switch candidate {
    case .prefix(let prefix):
      let request = ListRequest(prefix: prefix, limit: 4)
      var cursor = S3ListCursor(request, of: bucket, checks.capabilities)
      while let next = try await cursor.next() {
        if try await liveEntry(next, checks) != nil { return .prefix(prefix) }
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
    var info = record.info
    // A key's time must not depend on whether other keys expire.
    if !checks.needsFileTimes { info.fileTime = nil }
    return .object(ListedObject(key, info))
  }
}
