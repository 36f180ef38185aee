import NIOCore

/// Streams a cached copy. If that fails, it continues with the same version from the origin.
final class CachedContent: ObjectContent {
  /// The size of each request to the origin, in bytes.
  private static let fallbackBytes = 1 << 20

  /// Nil after it has failed.
  private var copy: (any ObjectContent)?
  private var remaining: Range<Int>
  private let key: ObjectKey
  private let etag: ETag
  private let directory: CacheDirectory
  private let origin: any ObjectStore

  init(
    _ copy: any ObjectContent, range: Range<Int>, of key: ObjectKey, etag: ETag,
    in directory: CacheDirectory, origin: any ObjectStore
  ) {
    self.copy = copy
    remaining = range
    self.key = key
    self.etag = etag
    self.directory = directory
    self.origin = origin
  }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    if remaining.isEmpty { return nil }
    var chunk: ByteBuffer?
    do throws(ObjectStoreError) {
      if let copy { chunk = try await copy.next() }
    } catch {
      copy = nil
      await directory.discard(key, after: error)
    }
    if chunk == nil { chunk = try await readOrigin() }
    remaining = remaining.dropFirst(chunk?.readableBytes ?? 0)
    return chunk
  }

  private func readOrigin() async throws(ObjectStoreError) -> ByteBuffer {
    let range = remaining.prefix(Self.fallbackBytes)
    let request = ReadRequest(range: .closed(ClosedRange(range)), rangeValidator: .etag(etag))
    do {
      return try await origin.read(key, request) { [etag] result in
        guard case .content(let info, let part, let content) = result, info.etag == etag,
          part.range(of: info) == range
        else { throw ObjectStoreError(.unavailable, "the value was replaced while it was read") }
        return try await content.collect()
      }
    } catch {
      throw error as? ObjectStoreError ?? .cancelled
    }
  }
}
