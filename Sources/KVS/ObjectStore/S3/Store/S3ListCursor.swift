/// Iterates over an S3 listing in byte order, each entry once, whatever order the server uses. It
/// leaves out the records that replicas share.
///
/// A server that lists directory by directory returns `app/1` before `app-web/1`, although `-`
/// sorts before `/`. The cursor reads such a server one directory at a time, and holds each
/// subdirectory back until no smaller name can follow.
struct S3ListCursor {
  /// A name that belongs in the listing if it has a value that has not expired.
  enum Candidate: Sendable {
    case object(ListedObject)
    /// A directory's name without the slash. SeaweedFS keeps a value there if keys exist below it.
    case directory(String)
    case prefix(String)

    fileprivate var name: [UInt8] {
      switch self {
      case .object(let object): Array(object.key.utf8)
      case .directory(let name), .prefix(let name): Array(name.utf8)
      }
    }
  }

  /// A `ListObjectsV2` listing in progress. The cursor stacks one for each directory that it is in.
  private struct Level {
    var request: ListRequest
    var continuation: String?
    var hasMorePages = true
    var emptyPages = 0
    /// The unread entries of the current page, in reverse order.
    var entries: [ListPage.Entry] = []
    /// The subdirectories that are held back, with their slash, in reverse order.
    var directories: [[UInt8]] = []

    mutating func holdBack(_ directory: [UInt8]) {
      guard !directories.contains(directory) else { return }
      directories.append(directory)
      directories.sort { $1.lexicographicallyPrecedes($0) }
    }
  }

  private static let slash = UInt8(ascii: "/")
  private static let maximumEmptyPages = 100

  private let bucket: S3Bucket
  private let capabilities: S3Capabilities
  private var request: ListRequest
  private let prefix: [UInt8]
  private let delimiter: [UInt8]
  private let after: [UInt8]
  private let recordsPrefix: [UInt8]
  private var position: ListPosition
  private var pageSize: Int
  private var levels: [Level] = []

  init(_ request: ListRequest, of bucket: S3Bucket, _ capabilities: S3Capabilities) {
    self.bucket = bucket
    self.capabilities = capabilities
    self.request = request
    prefix = Array(request.prefix.utf8)
    delimiter = Array((request.delimiter ?? "").utf8)
    after = Array((request.after ?? "").utf8)
    recordsPrefix = Array(bucket.recordsPrefix.utf8)
    position = .after(after)
    pageSize = min(max(request.limit, 1), ListRequest.maximumLimit) + 1
    // SeaweedFS keeps the parts of unfinished uploads there.
    let isInternal =
      capabilities.keyRestrictions.contains(.seaweedUploads)
      && prefix.starts(with: ".uploads/".utf8)
    guard !isInternal else { return }
    // MinIO rejects a prefix that ends in a dot segment, although `a/.` is a prefix of `a/.b`.
    let tail = prefix.reversed().prefix { $0 != Self.slash }.count
    if Self.isDotSegment(prefix.suffix(tail)) {
      open(Array(prefix.dropLast(tail)), delimiter: request.delimiter == "/" ? "/" : nil)
    } else {
      open(prefix, delimiter: request.delimiter)
    }
  }

  /// Returns the next candidate, or nil at the end of the listing.
  mutating func next() async throws(ObjectStoreError) -> Candidate? {
    while let candidate = try await nextInOrder() {
      let name = candidate.name
      guard name.starts(with: prefix) else {
        if prefix.lexicographicallyPrecedes(name) { levels = [] }
        continue
      }
      let commonPrefix = ListPageBuilder.commonPrefix(name, after: prefix, at: delimiter)
      guard position.isBefore(commonPrefix ?? name) else { continue }
      guard let commonPrefix else {
        if name.starts(with: recordsPrefix) {
          // Continue after the last shared record.
          let end = bucket.recordsPrefix + "~"
          if name.lexicographicallyPrecedes(end.utf8) {
            request.after = end
            self = S3ListCursor(request, of: bucket, capabilities)
          }
          continue
        }
        position = .after(name)
        return candidate
      }
      position = .past(commonPrefix)
      return .prefix(String(decoding: commonPrefix, as: UTF8.self))
    }
    return nil
  }

  /// Whether MinIO takes a segment for `.` or `..`, which it rejects. It ignores whitespace.
  private static func isDotSegment(_ segment: ArraySlice<UInt8>) -> Bool {
    let visible = String(decoding: segment, as: UTF8.self).filter { !$0.isWhitespace }
    return visible == "." || visible == ".."
  }

  /// Returns the `start-after` for a position: the position up to its first dot segment.
  private static func startAfter(_ position: [UInt8]) -> String {
    let end = position.split(separator: slash).first { isDotSegment($0) }?.startIndex
    return String(decoding: position[..<(end ?? position.count)], as: UTF8.self)
  }

  /// Starts a listing of the server, unless no remaining key can begin with `start`.
  private mutating func open(_ start: [UInt8], delimiter: String?) {
    // A prefix that no key can have must not reach a server that would resolve it to another one.
    guard let key = (try? ObjectKey(start + [1])) ?? (try? ObjectKey(start)),
      capabilities.blockingRestriction(of: key) == nil, position.mayBeBefore(keysWith: start)
    else { return }
    var level = Level(request: ListRequest(prefix: String(decoding: start, as: UTF8.self)))
    // With a delimiter other than a slash, MinIO can return the same page forever.
    let isGroupedByServer = capabilities.isStandard || delimiter == "/"
    level.request.delimiter = isGroupedByServer ? delimiter : nil
    if !capabilities.sortedListings { level.request.delimiter = "/" }
    defer { levels.append(level) }
    guard after.starts(with: start) else { return }
    if capabilities.sortedListings {
      level.request.after = Self.startAfter(after)
      return
    }
    let nameStart = start.lastIndex(of: Self.slash).map { $0 + 1 } ?? 0
    let nameEnd = after[nameStart...].firstIndex(of: Self.slash) ?? after.count
    guard nameEnd > nameStart else { return }
    // SeaweedFS returns nothing if `start-after` is the directory that is being listed.
    let startAfter = Self.startAfter(Array(after[..<nameEnd]))
    if startAfter.utf8.count > start.count { level.request.after = startAfter }
    // The server skips these directories, although their keys may sort after the position.
    for end in max(nameStart + 1, start.count)...nameEnd
    where end == nameEnd || after[end] < Self.slash {
      level.holdBack(Array(after[..<end]) + [Self.slash])
    }
  }

  /// Returns the next name in byte order. It may repeat, or lie before the position.
  private mutating func nextInOrder() async throws(ObjectStoreError) -> Candidate? {
    while let top = levels.indices.last {
      if levels[top].entries.isEmpty, levels[top].hasMorePages {
        try await readPage(top)
        continue
      }
      if let directory = levels[top].directories.last,
        levels[top].entries.last.map({ directory.precedes(sortName(of: $0)) }) ?? true
      {
        levels[top].directories.removeLast()
        if ListPageBuilder.commonPrefix(directory, after: prefix, at: delimiter) != nil {
          return .prefix(String(decoding: directory, as: UTF8.self))
        }
        if directory.starts(with: prefix) { open(directory, delimiter: nil) }
        continue
      }
      switch levels[top].entries.popLast() {
      case nil: levels.removeLast()
      case .object(let object)?: return .object(object)
      case .prefix(let name)?:
        if capabilities.sortedListings { return .prefix(name) }
        levels[top].holdBack(Array(name.utf8))
        if capabilities.hasDirectories {
          return .directory(String(decoding: name.utf8.dropLast(), as: UTF8.self))
        }
      }
    }
    return nil
  }

  private mutating func readPage(_ index: Int) async throws(ObjectStoreError) {
    var level = levels[index]
    var page: S3Bucket.Page = ([], nil)
    do throws(ObjectStoreError) {
      page = try await bucket.listPage(level.request, level.continuation, limit: pageSize)
      if level.continuation == nil, page.continuation == nil,
        let longer = try await repeatWithoutScanLimit(level.request),
        longer.continuation != nil || longer.entries.count > page.entries.count
      {
        page = longer
      }
    } catch {
      // No key begins with a prefix that the server rejects as a name.
      guard error.kind == .invalidKey else { throw error }
    }
    // A server that rewrites the prefix returns other keys.
    let start = level.request.prefix.utf8
    if !page.entries.allSatisfy({ $0.name.utf8.starts(with: start) }) { page = ([], nil) }
    level.emptyPages = page.entries.isEmpty ? level.emptyPages + 1 : 0
    guard level.emptyPages <= Self.maximumEmptyPages,
      page.continuation == nil || page.continuation != level.continuation
    else { throw ObjectStoreError(.corrupt, "S3 continues a listing without making progress") }
    level.continuation = page.continuation
    level.hasMorePages = page.continuation != nil
    level.entries = inReverseOrder(page.entries)
    // SeaweedFS's continuation tokens lose keys if the prefix ends within a name.
    if capabilities.hasDirectories, level.hasMorePages, let last = level.entries.first {
      let name = sortName(of: last)
      if Array((level.request.after ?? "").utf8).lexicographicallyPrecedes(name),
        name.last != Self.slash
      {
        level.request.after = String(decoding: name, as: UTF8.self)
        level.continuation = nil
      }
    }
    levels[index] = level
    guard level.hasMorePages else { return }
    // After a full page of the largest size, one more key is usually all that the caller needs.
    let isLookahead = pageSize > ListRequest.maximumLimit
    pageSize = isLookahead ? 8 : min(pageSize * 2, ListRequest.maximumLimit)
  }

  /// Repeats a listing with `start-after` that seems to be complete, on a server that may be MinIO.
  ///
  /// After `a/1`, MinIO also scans `a-1`, `a-2` and so on, and counts them toward the page size. It
  /// can then end the listing early. It has no such limit for a position in the form of its own
  /// continuation tokens. To any other server, that form is only a slightly later position.
  private func repeatWithoutScanLimit(
    _ request: ListRequest
  ) async throws(ObjectStoreError) -> S3Bucket.Page? {
    guard !capabilities.isStandard, !capabilities.hasDirectories, let after = request.after,
      !after.isEmpty
    else { return nil }
    var request = request
    request.after = after + "[minio_cache:v2,return:]"
    do throws(ObjectStoreError) {
      return try await bucket.listPage(request, nil, limit: pageSize)
    } catch {
      guard error.kind == .invalidKey else { throw error }
      return nil
    }
  }

  /// Turns entries in byte order into the reverse of the server's order.
  private func inReverseOrder(_ entries: [ListPage.Entry]) -> [ListPage.Entry] {
    if capabilities.sortedListings { return entries.reversed() }
    let named = entries.map { (name: sortName(of: $0), entry: $0) }
    return named.sorted { $1.name.precedes($0.name) }.map { $0.entry }
  }

  /// The name by which the server orders an entry within one listing.
  private func sortName(of entry: ListPage.Entry) -> [UInt8] {
    if case .prefix(let name) = entry, !capabilities.sortedListings {
      return Array(name.utf8.dropLast())
    }
    return Array(entry.name.utf8)
  }
}
