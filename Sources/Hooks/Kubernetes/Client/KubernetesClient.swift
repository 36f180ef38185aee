import Core
import HTTPClient
import JSON
package import NIOCore
import NIOHTTP1

/// Asks the API server of a cluster for the little that this project needs of it.
///
/// Each call ends within a time of its own. Objects are read in place from the JSON that came, so
/// that fields nobody asks for cost no memory beyond the answer.
package final class KubernetesClient: Sendable {
  /// How long a watch, or an answer, may say nothing before its connection counts as dead. Watches are
  /// asked to end earlier by themselves.
  static let longestSilence = Duration.seconds(75)
  /// For a whole answer that is no watch.
  private static let answerTime = Duration.seconds(30)

  private let access: KubernetesAccess
  private let connections: KubernetesConnections

  /// - Parameter readFile: reads tokens and certificates again as they are renewed.
  package init(
    _ access: KubernetesAccess, eventLoopGroup: any EventLoopGroup, readFile: @escaping FileReader
  ) {
    self.access = access
    connections = KubernetesConnections(
      access, eventLoopGroup: eventLoopGroup, readFile: readFile)
  }

  /// A request to the API.
  struct Request: Sendable {
    var method = HTTPMethod.GET
    /// Escaped, with its query.
    let target: String
    var accept = "application/json"
    /// JSON.
    var body: [UInt8]?
    var contentType = "application/json"
    var limit = 1 << 20
    var timeout = KubernetesClient.answerTime
  }

  /// Sends a request.
  /// - Returns: the body of an answer that is a success.
  func perform(_ request: Request) async throws(KubernetesError) -> [UInt8] {
    do {
      return try await withDeadline(.now + request.timeout) {
        let response = try await self.open(request)
        return try await Self.collect(response, upTo: request.limit)
      }
    } catch is DeadlinePassed {
      throw KubernetesError(
        .unreachable, "\(access) did not answer \(request.method) within \(request.timeout)")
    } catch let error as KubernetesError {
      throw error
    } catch {
      throw KubernetesError(.cancelled, "given up")
    }
  }

  /// Sends a request.
  /// - Returns: an answer that is a success, whose body has not been read.
  func open(_ request: Request) async throws(KubernetesError) -> HTTPUpstreamResponse {
    var headers = try connections.headers()
    headers.add(name: "Accept", value: request.accept)
    if request.body != nil { headers.add(name: "Content-Type", value: request.contentType) }
    let upstream = try connections.upstream()
    let response: HTTPUpstreamResponse
    do throws(HTTPUpstreamError) {
      response = try await upstream.send(
        HTTPUpstreamRequest(
          request.method, access.path + request.target, headers: headers,
          body: request.body.map { .bytes([ByteBuffer(bytes: $0)]) } ?? .none))
    } catch {
      throw Self.failure(error)
    }
    guard (200..<300).contains(response.status) else { throw await refusal(response) }
    return response
  }

  /// What an answer that is no success says (`Status` in the API's reference).
  private func refusal(_ response: HTTPUpstreamResponse) async -> KubernetesError {
    let body = try? await Self.collect(response, upTo: 64 << 10)
    let document = body.flatMap { try? JSONDocument(parsing: $0) }
    let message = try? document?.root.field("message")?.string
    return Self.error(
      status: response.status, "\(access) answered \(response.status): \(message ?? "no reason")")
  }

  static func error(status: Int, _ message: String) -> KubernetesError {
    let kind: KubernetesError.Kind =
      switch status {
      case 401, 403: .forbidden
      case 404: .notFound
      case 409: .conflict
      case 410: .expired
      case 429: .busy
      default: .refused(status: status)
      }
    return KubernetesError(kind, message)
  }

  static func failure(_ error: HTTPUpstreamError) -> KubernetesError {
    switch error.kind {
    case .cancelled: KubernetesError(.cancelled, "given up")
    case .configuration: KubernetesError(.configuration, "\(error)")
    default: KubernetesError(.unreachable, "\(error)")
    }
  }

  private static func collect(
    _ response: HTTPUpstreamResponse, upTo limit: Int
  ) async throws(KubernetesError) -> [UInt8] {
    var bytes: [UInt8] = []
    if let length = response.header("content-length").flatMap({ Int($0) }) {
      bytes.reserveCapacity(min(max(length, 0), limit))
    }
    while let part = try await next(of: response) {
      guard bytes.count + part.readableBytes <= limit else {
        response.close()
        throw KubernetesError(.tooLarge, "an answer has more than \(limit) bytes")
      }
      bytes.append(contentsOf: part.readableBytesView)
    }
    return bytes
  }

  static func next(
    of response: HTTPUpstreamResponse
  ) async throws(KubernetesError) -> ByteBuffer? {
    do throws(HTTPUpstreamError) {
      return try await response.next()
    } catch {
      throw failure(error)
    }
  }
}
