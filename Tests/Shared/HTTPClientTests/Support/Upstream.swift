import Glibc
import HTTPClient
import NIOCore
import NIOHTTP1
import Synchronization
import Testing

extension HTTPUpstream {
  /// Status and body.
  func get(_ target: String = "/") async throws -> String {
    let response = try await send(HTTPUpstreamRequest(.GET, target))
    return "\(response.status) \(String(buffer: try await response.collect(upTo: 1 << 20)))"
  }

  /// Returns the request's error, or `nil` if it succeeds.
  func failure(
    _ request: HTTPUpstreamRequest, from source: (any HTTPBodySource)? = nil
  ) async -> HTTPUpstreamError? {
    do throws(HTTPUpstreamError) {
      let response = try await send(request, from: source)
      _ = try await response.collect(upTo: 1 << 20)
      return nil
    } catch {
      return error
    }
  }
}

/// A request body made of fixed chunks.
final class ChunkedSource: HTTPBodySource {
  private var pieces: [String]
  private(set) var given = 0

  init(_ pieces: [String]) { self.pieces = pieces }

  func next() async throws -> ByteBuffer? {
    guard given < pieces.count else { return nil }
    given += 1
    return ByteBuffer(string: pieces[given - 1])
  }
}

/// A body that never ends.
final class EndlessSource: HTTPBodySource {
  private(set) var given = 0
  private let piece = ByteBuffer(repeating: 0x61, count: 64 << 10)

  func next() async throws -> ByteBuffer? {
    given += piece.readableBytes
    return piece
  }
}

/// A one-shot event that tasks can await.
final class Signal: Sendable {
  private let stream: AsyncStream<Void>
  private let continuation: AsyncStream<Void>.Continuation

  init() { (stream, continuation) = AsyncStream.makeStream() }

  func send() { continuation.finish() }
  func wait() async { for await _ in stream {} }
}

/// A one-shot event that blocks a thread.
final class Barrier: Sendable {
  private let (reading, writing): (Int32, Int32)

  init() throws {
    var ends: [Int32] = [0, 0]
    try #require(pipe(&ends) == 0)
    (reading, writing) = (ends[0], ends[1])
  }

  deinit {
    close(reading)
    close(writing)
  }

  func open() { write(writing, "x", 1) }

  func block() {
    var byte: UInt8 = 0
    while read(reading, &byte, 1) < 0 {}
  }
}
