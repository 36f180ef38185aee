import Crypto
import FoundationEssentials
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
  private let expectedMD5: [UInt8]?
  private var md5: Insecure.MD5?
  private let finalCheck: () async throws -> Void
  /// Why the body was rejected. The store reports only that its source failed.
  private(set) var rejection: (any Error)?

  /// - Parameters:
  ///   - contentMD5: The `Content-MD5` header (RFC 1864), if there is one.
  ///   - finalCheck: Runs after the last byte, and rejects the body by throwing.
  init(
    _ body: RequestBody, contentMD5: String?, finalCheck: @escaping () async throws -> Void
  ) throws(ErrorResponse) {
    let digest = contentMD5.flatMap { Data(base64Encoded: $0) }.map { [UInt8]($0) }
    guard contentMD5 == nil || digest?.count == 16 else {
      throw .badRequest("Content-MD5 must be the Base64 encoding of a 16-byte MD5 digest")
    }
    self.body = body
    self.finalCheck = finalCheck
    expectedMD5 = digest
    md5 = digest == nil ? nil : Insecure.MD5()
  }

  func next() async throws -> ByteBuffer? {
    if let bytes = try await body.next() {
      bytes.withUnsafeReadableBytes { pointer -> Void in md5?.update(bufferPointer: pointer) }
      return bytes
    }
    do {
      if let md5, let expectedMD5, !md5.finalize().elementsEqual(expectedMD5) {
        throw ErrorResponse.badRequest(
          "the body does not match its Content-MD5: nothing was stored")
      }
      try await finalCheck()
    } catch {
      rejection = error
      throw error
    }
    return nil
  }
}
