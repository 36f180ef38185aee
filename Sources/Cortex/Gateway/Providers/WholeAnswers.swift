import Core
import HTTPClient
import LLMProtocols
import NIOCore

/// Reads answers that are looked into as a whole, a few long ones at a time: embeddings and pictures
/// may have tens of megabytes each, and hundreds may come at once.
final class WholeAnswers: Sendable {
  /// Longer ones are refused, in bytes.
  static let longest = 64 << 20
  /// Longer ones need a place.
  private static let short = 1 << 20

  private let places: Observed<Int>

  /// - Parameter bytes: what all long answers may take together, while they are looked into.
  init(bytes: Int) { places = Observed(max(1, bytes / Self.longest)) }

  /// - Parameter look: what is to be found out before the next one may come.
  func read<Result>(
    _ response: HTTPUpstreamResponse, _ look: (ByteBuffer) async throws -> Result
  ) async throws -> Result {
    var content = ByteBuffer()
    var hasPlace = false
    defer { if hasPlace { places.update { $0 += 1 } } }
    while var part = try await response.next() {
      let length = content.readableBytes + part.readableBytes
      guard length <= Self.longest else {
        response.close()
        throw APIError.badGateway("The provider's answer is too long.")
      }
      if length > Self.short, !hasPlace {
        try await takePlace()
        hasPlace = true
      }
      if content.readableBytes == 0 { content = part } else { content.writeBuffer(&part) }
    }
    return try await look(content)
  }

  private func takePlace() async throws {
    let isTaken: @Sendable (inout Int) -> Bool = { free in
      guard free > 0 else { return false }
      free -= 1
      return true
    }
    while !places.update(isTaken) { _ = try await places.first { $0 > 0 ? $0 : nil } }
  }
}
