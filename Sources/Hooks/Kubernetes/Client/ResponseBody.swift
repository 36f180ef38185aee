import Core
import HTTPClient
import NIOCore

/// The unread body of a response of the API server.
///
/// A tenant can make an object several megabytes large, and cause many requests for it. So only two
/// responses of the whole process can have that much in memory at once, and namespaces take turns.
struct ResponseBody {
  /// What a response can keep without waiting for its turn. A Pod has about 10 KB.
  private static let ordinaryBytes = 256 << 10
  private static let largeResponses = FairShare("large responses", slots: 2, waitingPerKey: 4096)

  private let response: any HTTPTransportResponse
  /// Empty for a request that is not limited to a namespace.
  private let namespace: String

  /// - Parameter target: The request's path and query.
  init(_ response: any HTTPTransportResponse, target: String) {
    self.response = response
    let segments = target.prefix { $0 != "?" }.split(separator: "/")
    namespace = String(segments.drop { $0 != "namespaces" }.dropFirst().first ?? "")
  }

  /// Returns the whole body.
  ///
  /// - Throws: `.tooLarge` if it has more than `limit` bytes, or as ``read(_:)`` does.
  func collect(upTo limit: Int) async throws(KubernetesError) -> [UInt8] {
    var bytes: [UInt8] = []
    try await read { chunk throws(KubernetesError) in
      guard bytes.count + chunk.readableBytes <= limit else {
        throw KubernetesError(.tooLarge, "a response has more than \(limit) bytes")
      }
      bytes.append(contentsOf: chunk.readableBytesView)
      return bytes.count
    }
    return bytes
  }

  /// Passes each chunk to `consume`, which returns how many bytes it now keeps.
  ///
  /// - Throws: `.unreachable` if the connection fails, `.tooManyRequests` if a large response does
  ///   not get its turn, or the error of `consume`.
  func read(
    _ consume: (ByteBuffer) async throws(KubernetesError) -> Int
  ) async throws(KubernetesError) {
    do {
      while let chunk = try await next() {
        guard try await consume(chunk) > Self.ordinaryBytes else { continue }
        let deadline = SystemTime().now + KubernetesClient.idleTimeout
        let hasEnded = try await Self.largeResponses.run(for: namespace, deadline: deadline) {
          while let chunk = try await next() {
            if try await consume(chunk) <= Self.ordinaryBytes { return false }
          }
          return true
        }
        if hasEnded { return }
      }
    } catch {
      response.close()
      throw error as? KubernetesError
        ?? KubernetesError(Task.isCancelled ? .cancelled : .tooManyRequests, "\(error)")
    }
  }

  /// Returns the next chunk, or nil at the end. This does not wait for a turn.
  func next() async throws(KubernetesError) -> ByteBuffer? {
    do throws(HTTPUpstreamError) {
      return try await response.next()
    } catch {
      throw KubernetesClient.failure(error)
    }
  }
}
