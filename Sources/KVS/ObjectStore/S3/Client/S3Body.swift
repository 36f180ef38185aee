import CZlib
import Crypto
import HTTPClient
import NIOCore

/// The body of an S3 request, with its checksums.
struct S3Body: Sendable {
  enum Content: Sendable {
    case memory(ByteBuffer)
    case file(FileReader, count: Int)

    /// Returns the next bytes, of which there must be some.
    func chunk(at offset: Int) async throws(ObjectStoreError) -> ByteBuffer {
      guard case .file = self else { return try read(at: offset) }
      return try await FileThreadPool.parts.run { () throws(ObjectStoreError) in
        try read(at: offset)
      }
    }

    /// Blocks if the bytes are in a file.
    fileprivate func read(at offset: Int) throws(ObjectStoreError) -> ByteBuffer {
      switch self {
      case .memory(let bytes):
        ByteBuffer(bytes.readableBytesView.dropFirst(offset).prefix(chunkBytes))
      case .file(let reader, let count):
        try withStoreError("cannot read a buffered part") { () throws(FileError) in
          let chunk = try reader.read(
            at: offset, count: min(chunkBytes, count - offset), blocking: true)
          guard let chunk, chunk.readableBytes > 0 else { throw .corrupt }
          return chunk
        }
      }
    }
  }

  /// Larger bodies would hold up an event loop for more than about 100 µs.
  private static let maximumInlineBytes = 64 << 10
  private static let chunkBytes = 128 << 10

  let content: Content
  let count: Int
  /// The server rejects a body that does not match this. Of S3's checksums, only `Content-MD5` is
  /// checked by every compatible server.
  let md5: [UInt8]
  let crc32: UInt32

  init(_ text: String) { self.init(hashing: ByteBuffer(string: text)) }

  /// Hashes a large body on a thread pool.
  init(_ content: Content) async throws(ObjectStoreError) {
    switch content {
    case .memory(let bytes) where bytes.readableBytes <= Self.maximumInlineBytes:
      self.init(hashing: bytes)
    case .memory(let bytes):
      self = try await FileThreadPool.hashes.run { S3Body(hashing: bytes) }
    case .file(_, let count):
      self = try await FileThreadPool.parts.run { () throws(ObjectStoreError) in
        try S3Body(hashing: content, count: count)
      }
    }
  }

  var requestBody: HTTPUpstreamRequest.Body {
    guard case .memory(let bytes) = content, count <= Self.chunkBytes else {
      return .stream(length: count)
    }
    return .bytes([bytes])
  }

  private init(hashing bytes: ByteBuffer) {
    content = .memory(bytes)
    count = bytes.readableBytes
    var hasher = Insecure.MD5()
    hasher.update(bytes)
    md5 = Array(hasher.finalize())
    crc32 = bytes.crc32(continuing: 0)
  }

  private init(hashing content: Content, count: Int) throws(ObjectStoreError) {
    var hasher = Insecure.MD5()
    var crc32: UInt32 = 0
    var offset = 0
    while offset < count {
      let chunk = try content.read(at: offset)
      hasher.update(chunk)
      crc32 = chunk.crc32(continuing: crc32)
      offset += chunk.readableBytes
    }
    self.content = content
    self.count = count
    md5 = Array(hasher.finalize())
    self.crc32 = crc32
  }
}

extension ByteBuffer {
  /// Returns the CRC-32 of the readable bytes, appended to the bytes whose CRC-32 is `previous`.
  func crc32(continuing previous: UInt32) -> UInt32 {
    withUnsafeReadableBytes { bytes in
      UInt32(
        crc32_z(UInt(previous), bytes.assumingMemoryBound(to: UInt8.self).baseAddress, bytes.count))
    }
  }
}
