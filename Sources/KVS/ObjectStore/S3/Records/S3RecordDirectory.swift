import Core
import NIOCore
import NIOHTTP1

/// A directory of small objects ("records") through which the replicas of http-kvs share state.
///
/// A record's name is `<subject>_<time>_<rest>`, so one listing shows all that a reader needs. The
/// time is in seconds since 1970, and has a fixed width.
struct S3RecordDirectory: Sendable {
  struct Record: Sendable, Hashable {
    var subject = ""
    var time: Int64
    var rest = ""

    fileprivate var name: String { "\(subject)_\(UInt64(clamping: time).hexString)_\(rest)" }
  }

  /// The most segments of a key that ``subject(of:)`` distinguishes. Names must stay short.
  private static let maximumSegments = 20

  private let bucket: S3Bucket
  private let path: String

  init(_ name: String, in bucket: S3Bucket) {
    self.bucket = bucket
    path = "\(bucket.recordsPrefix)\(name)/"
  }

  /// Returns a hash of each segment, so that a key's subject begins with those of its parents.
  static func subject(of segments: some Sequence<ArraySlice<UInt8>>) -> String {
    segments.prefix(maximumSegments).map { FNV1a.hash32($0).hexString }.joined()
  }

  /// Stores a record.
  @discardableResult
  func put(_ record: Record, content: String = "") async throws(ObjectStoreError) -> S3Response {
    var call = S3Call(.PUT, try key(of: record))
    call.body = S3Body(content)
    // The delete that follows a cancellation should not overtake it.
    call.cancellationDelay = Timeouts.cleanup
    let response = try await bucket.client.perform(call)
    guard response.isSuccess else { throw bucket.storeError(for: call, response) }
    return response
  }

  /// Returns a record's content, or nil if the record is gone.
  func content(of record: Record) async throws(ObjectStoreError) -> [UInt8]? {
    let call = S3Call(.GET, try key(of: record))
    let response = try await bucket.client.perform(call)
    if response.status == 404 { return nil }
    guard response.isSuccess else { throw bucket.storeError(for: call, response) }
    return response.body
  }

  /// Deletes a record. Given its version, this leaves no delete marker if that is permitted.
  func delete(_ record: Record, version: String? = nil) async throws(ObjectStoreError) {
    var call = S3Call(.DELETE, try key(of: record))
    if let version { call.query = [("versionId", version)] }
    let response = try await bucket.client.perform(call)
    if response.isSuccess || response.status == 404 { return }
    guard version != nil else { throw bucket.storeError(for: call, response) }
    try await delete(record)
  }

  /// Calls `body` with each page of the records whose names begin with `prefix`, in the order of
  /// their names, until it returns false.
  func forEachPage(
    prefix: String = "", _ body: ([Record]) async throws(ObjectStoreError) -> Bool
  ) async throws(ObjectStoreError) {
    var request = ListRequest(prefix: path + prefix)
    while true {
      let page = try await bucket.listPage(request, nil, limit: ListRequest.maximumLimit)
      let records = page.entries.compactMap { record(named: $0.name) }
      guard try await body(records), page.continuation != nil, let last = page.entries.last?.name,
        last != request.after
      else { return }
      // SeaweedFS's continuation tokens lose keys if the prefix ends within a name.
      request.after = last
    }
  }

  /// Returns whether the directory has no object, with one request.
  func isEmpty() async throws(ObjectStoreError) -> Bool {
    // With a limit of 1, MinIO resolves the prefix as a key.
    let page = try await bucket.listPage(ListRequest(prefix: path), nil, limit: 2)
    return page.continuation == nil && page.entries.allSatisfy { $0.name == path }
  }

  /// Returns the records whose names begin with `prefix` and whose time is after `now`.
  func unexpired(prefix: String, at now: Int64) async throws(ObjectStoreError) -> [Record] {
    var records: [Record] = []
    try await forEachPage(prefix: prefix) { page in
      records += page.filter { $0.time > now }
      return records.count < ListRequest.maximumLimit
    }
    return records
  }

  /// Deletes the records whose time is not after `now`.
  func deleteExpired(at now: Int64) async throws(ObjectStoreError) {
    try await forEachPage { (page) async throws(ObjectStoreError) in
      for record in page where record.time <= now { try await delete(record) }
      return true
    }
  }

  private func key(of record: Record) throws(ObjectStoreError) -> ObjectKey {
    guard let key = try? ObjectKey(path + record.name) else {
      throw ObjectStoreError(.unsupported, "the key prefix is too long for shared records")
    }
    return key
  }

  private func record(named name: String) -> Record? {
    let fields = String(decoding: name.utf8.dropFirst(path.utf8.count), as: UTF8.self)
      .split(separator: "_", omittingEmptySubsequences: false)
    guard fields.count == 3, let time = Int64(fields[1], radix: 16) else { return nil }
    return Record(subject: String(fields[0]), time: time, rest: String(fields[2]))
  }
}
