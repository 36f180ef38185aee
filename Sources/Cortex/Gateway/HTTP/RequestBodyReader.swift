import Accounting
import Core
import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1

/// Limits on request bodies: the size of each, and a memory budget that all of them share.
///
/// A parsed body stays in memory until a provider has begun to respond, because failover may have
/// to send it again. With its re-encoded copy it takes about twice the bytes that `budget` counts.
/// Streamed bodies and the server's read-ahead are not counted; each connection bounds its own.
struct RequestBodyLimits: Sendable {
  let maximumBytes: Int
  let budget: ByteBudget

  /// One user may take half of `totalBytes`, or one body of the maximum size if that is more.
  init(maximumBytes: Int, totalBytes: Int) {
    self.maximumBytes = maximumBytes
    budget = ByteBudget(limit: totalBytes, limitPerOwner: max(totalBytes / 2, maximumBytes))
  }
}

/// Reads the body of one request: all at once with `collect(for:)`, or in chunks with `next()`.
final class RequestBodyReader: HTTPBodySource {
  /// The slowest upload allowed after the first 30 seconds, because it occupies the byte budget.
  private static let minimumBytesPerSecond = 64 << 10
  /// The capacity that each received byte may reserve. A declared length alone reserves nothing.
  private static let maximumReservedPerByte = 16

  /// The size limit of a body that is forwarded as it arrives. It is OpenAI's for a file.
  static let maximumUploadBytes = 512 << 20

  let limits: RequestBodyLimits
  private var maximumBytes: Int
  /// The number of bytes read so far.
  private(set) var count = 0
  /// The collected body's share of the byte budget, which ends with the last reference to it.
  private(set) var reservation: ByteBudget.Reservation?
  private let exchange: HTTPExchange
  private var collected: [UInt8]?

  init(_ exchange: HTTPExchange, limits: RequestBodyLimits) {
    self.exchange = exchange
    self.limits = limits
    maximumBytes = limits.maximumBytes
  }

  var declaredLength: Int? {
    exchange.request.headers.first(name: "content-length").flatMap { Int($0) }
  }

  /// Prepares to forward a file in chunks, which allows a larger body.
  func beginUpload() throws(APIError) {
    maximumBytes = Self.maximumUploadBytes
    try checkDeclaredLength()
  }

  /// Rejects an oversized body before the client sends it.
  func checkDeclaredLength() throws(APIError) {
    if declaredLength ?? 0 > maximumBytes { throw .bodyTooLarge(limit: maximumBytes) }
  }

  /// - Throws: `APIError` with status 413 once the body exceeds the limit.
  func next() async throws -> ByteBuffer? {
    guard let bytes = try await exchange.nextBodyChunk() else { return nil }
    count += bytes.readableBytes
    if count > maximumBytes { throw APIError.bodyTooLarge(limit: maximumBytes) }
    return bytes
  }

  /// Returns the whole body, and keeps it until `release()`.
  ///
  /// - Throws: `APIError` with status 408 (too slow), 413 (too large) or 503 (byte budget is full).
  func collect(for caller: Caller) async throws -> [UInt8] {
    if let collected { return collected }
    let start = ContinuousClock.now
    let reservation = limits.budget.makeReservation(
      owner: caller.isAnonymous ? nil : caller.budgetKey)
    self.reservation = reservation
    try checkDeclaredLength()
    let length = declaredLength
    guard reservation.canAdd(length ?? 0) else { throw APIError.overloaded }
    // A large array needs twice its size while it grows. So a body of known length gets its final
    // capacity early, and any other is collected in blocks that are joined once.
    var blocks: [[UInt8]] = []
    var block: [UInt8] = []
    while let bytes = try await next() {
      guard reservation.add(bytes.readableBytes) else { throw APIError.overloaded }
      let timeout = Duration.seconds(30 + count / Self.minimumBytesPerSecond)
      guard .now - start < timeout else { throw APIError.requestTimeout() }
      if let length, count >= length / Self.maximumReservedPerByte { block.reserveCapacity(length) }
      bytes.withUnsafeReadableBytes { block.append(contentsOf: $0) }
      guard length == nil, block.count >= 1 << 20 else { continue }
      blocks.append(block)
      block = []
    }
    let body = blocks.isEmpty ? block : Self.joined(blocks + [block])
    collected = body
    return body
  }

  func release() {
    collected = nil
    reservation = nil
  }

  private static func joined(_ blocks: [[UInt8]]) -> [UInt8] {
    var body: [UInt8] = []
    body.reserveCapacity(blocks.reduce(0) { $0 + $1.count })
    for block in blocks { body += block }
    return body
  }
}

extension APIError {
  fileprivate static let overloaded = Self(
    status: 503,
    ErrorObject(
      "The server is buffering too many requests (--max-body-bytes-in-flight): try again.",
      type: "server_error", code: "server_overloaded"))
}
