import NIOCore
import ObjectStore
import Testing

/// A value that has been read in full.
struct StoredValue: Sendable, Hashable {
  var info: ObjectInfo
  var part: ReadPart
  var text: String
}

/// A ``ReadResult`` whose content has been read in full.
enum ReadOutcome: Sendable, Hashable {
  case value(StoredValue)
  case notModified(ObjectInfo)
  case conditionFailed
  case unsatisfiable(ObjectInfo)
  case missing

  var value: StoredValue? { if case .value(let value) = self { value } else { nil } }
}

extension ObjectStore {
  @discardableResult
  func put(
    _ key: String, _ text: String, type: String? = nil, expires: Int64? = nil,
    if condition: WriteCondition = .none
  ) async throws -> ObjectInfo {
    try await write(
      try ObjectKey(key),
      WriteRequest(
        length: text.utf8.count, contentType: type, expires: expires, condition: condition),
      from: ChunkedSource(text))
  }

  func get(_ key: String, _ request: ReadRequest = ReadRequest()) async throws -> ReadOutcome {
    try await read(try ObjectKey(key), request) { result in
      switch result {
      case .content(let info, let part, let content):
        var bytes = ByteBuffer()
        while var next = try await content.next() { bytes.writeBuffer(&next) }
        return .value(StoredValue(info: info, part: part, text: String(buffer: bytes)))
      case .notModified(let info): return .notModified(info)
      case .conditionFailed: return .conditionFailed
      case .unsatisfiable(let info): return .unsatisfiable(info)
      case .missing: return .missing
      }
    }
  }

  /// Writes a value, expects a read to report the same metadata, and returns what the read reports.
  ///
  /// S3's response to a write has no modification time, so the write may report a later second.
  func putAndVerify(
    _ key: String, _ text: String, type: String? = nil, expires: Int64? = nil
  ) async throws -> ObjectInfo {
    var written = try await put(key, text, type: type, expires: expires)
    let read = try #require(try await get(key).value).info
    if self is S3ObjectStore { written.modified = min(written.modified, read.modified) }
    #expect(written == read)
    return read
  }

  /// Returns a value as text, or nil if the key is missing.
  func text(_ key: String) async throws -> String? { try await get(key).value?.text }

  func remove(_ key: String, if condition: WriteCondition = .none) async throws {
    try await delete(try ObjectKey(key), if: condition)
  }

  /// Returns the keys and common prefixes of all pages.
  func names(_ request: ListRequest = ListRequest()) async throws -> [String] {
    var request = request
    var names: [String] = []
    while true {
      let page = try await list(request)
      names += page.entries.map(\.name)
      guard let next = page.next else { return names }
      if let after = request.after, Bytes(next) <= Bytes(after) {
        throw TestError("after \(after) comes \(next)")
      }
      request.after = next
    }
  }

  /// The kind of error of a write, or nil.
  func failure(
    writing key: String, _ request: WriteRequest, from source: any ObjectSource
  ) async throws -> ObjectStoreError.Kind? {
    let key = try ObjectKey(key)
    do throws(ObjectStoreError) {
      _ = try await write(key, request, from: source)
      return nil
    } catch {
      return error.kind
    }
  }
}

/// The kind of error that `body` throws, or nil.
func failure(_ body: () async throws -> Void) async throws -> ObjectStoreError.Kind? {
  do {
    try await body()
    return nil
  } catch let error as ObjectStoreError {
    return error.kind
  }
}
