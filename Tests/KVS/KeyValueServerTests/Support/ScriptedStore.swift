import NIOCore
import ObjectStore
import ServiceLifecycle

/// A store that fails on demand, either before a result or in the middle of the content.
struct ScriptedStore: ObjectStore {
  /// The size of the value that every key has.
  var size = 1 << 20
  /// The number of content bytes after which a read fails, or nil if it succeeds.
  var failsAfterBytes: Int?
  /// The error that every operation throws.
  var failure: ObjectStoreError?

  func run() async throws { try? await gracefulShutdown() }

  private var info: ObjectInfo {
    get throws(ObjectStoreError) {
      if let failure { throw failure }
      guard let etag = ETag("scripted") else { throw ObjectStoreError(.corrupt, "no tag") }
      return ObjectInfo(size: size, etag: etag, modified: 0)
    }
  }

  func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    let info = try info
    return try await use(.content(info, .whole, Content(left: size, ends: failsAfterBytes ?? .max)))
  }

  func head(_ key: ObjectKey, _ request: ReadRequest) async throws(ObjectStoreError) -> HeadResult {
    .content(try info, .whole)
  }

  func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo { try info }

  func delete(_ key: ObjectKey, if condition: WriteCondition) async throws(ObjectStoreError) {
    _ = try info
  }

  func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    _ = try info
    return ListPage(entries: [])
  }

  func check() async throws(ObjectStoreError) { _ = try info }

  private final class Content: ObjectContent {
    private var left: Int
    private var untilEnd: Int

    init(left: Int, ends: Int) {
      self.left = left
      untilEnd = ends
    }

    func next() async throws(ObjectStoreError) -> ByteBuffer? {
      if left == 0 { return nil }
      guard untilEnd > 0 else { throw ObjectStoreError(.unavailable, "the server is gone") }
      let count = min(left, untilEnd, 64 * 1024)
      left -= count
      untilEnd -= count
      return ByteBuffer(repeating: 0x61, count: count)
    }
  }
}
