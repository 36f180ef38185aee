import HTTPServer
import NIOCore
import ObjectStore

/// Streams a request body to the storage backend (the store), with lookahead.
final class RequestBody: ObjectSource {
  private let exchange: HTTPExchange
  /// The chunks that ``peek(_:)`` has read and ``next()`` has not yet returned.
  private var peeked = CircularBuffer<ByteBuffer>()
  private var isAtEnd = false
  /// The number of bytes read from the connection.
  private(set) var received = 0

  init(_ exchange: HTTPExchange) { self.exchange = exchange }

  func next() async throws -> ByteBuffer? {
    if let bytes = peeked.popFirst() { return bytes }
    if isAtEnd { return nil }
    return try await receive()
  }

  /// Returns the first `count` bytes, or fewer if the body is shorter, without consuming them.
  func peek(_ count: Int) async throws -> [UInt8] {
    var bytes: [UInt8] = []
    while bytes.count < count {
      guard let chunk = try await receive() else {
        isAtEnd = true
        break
      }
      bytes.append(contentsOf: chunk.readableBytesView.prefix(count - bytes.count))
      peeked.append(chunk)
    }
    return bytes
  }

  private func receive() async throws -> ByteBuffer? {
    let bytes = try await exchange.nextBodyChunk()
    received += bytes?.readableBytes ?? 0
    return bytes
  }
}

/// A request body that fails at its end, before the store commits it, if it must not be stored.
final class VerifiedBody: ObjectSource {
  private let body: RequestBody
  private var digests: [BodyDigest]
  private let finalCheck: () async throws -> Void
  /// Why the body was rejected. The store reports only that its source failed.
  private(set) var rejection: (any Error)?

  /// - Parameter finalCheck: Runs after the last byte, and rejects the body by throwing.
  init(_ body: RequestBody, digests: [BodyDigest], finalCheck: @escaping () async throws -> Void) {
    self.body = body
    self.digests = digests
    self.finalCheck = finalCheck
  }

  func next() async throws -> ByteBuffer? {
    if let bytes = try await body.next() {
      for index in digests.indices { digests[index].update(bytes) }
      return bytes
    }
    do {
      for digest in digests { try digest.verify() }
      try await finalCheck()
    } catch {
      rejection = error
      throw error
    }
    return nil
  }
}
