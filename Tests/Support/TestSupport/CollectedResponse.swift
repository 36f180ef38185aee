package import AsyncHTTPClient
package import NIOCore
package import NIOHTTP1

/// A complete HTTP response.
package struct CollectedResponse: Sendable {
  package let status: UInt
  package let version: HTTPVersion
  package let headers: HTTPHeaders
  package let body: [UInt8]

  package var text: String { String(decoding: body, as: UTF8.self) }
}

extension HTTPClient {
  /// Sends a request and reads the whole response, up to 16 MiB.
  package func send(_ request: HTTPClientRequest, timeout: TimeAmount = .seconds(120)) async throws
    -> CollectedResponse
  {
    let response = try await execute(request, deadline: .now() + timeout)
    let body = try await response.body.collect(upTo: 16 << 20)
    return CollectedResponse(
      status: response.status.code, version: response.version, headers: response.headers,
      body: Array(body.readableBytesView))
  }

  /// Sends a GET request.
  package func get(_ url: String, timeout: TimeAmount = .seconds(120)) async throws
    -> CollectedResponse
  {
    try await send(HTTPClientRequest(url: url), timeout: timeout)
  }

  /// Sends a POST request, with a `Content-Length` unless `isChunked` is set.
  package func post(
    _ url: String, _ body: [UInt8], type: String? = "application/json", isChunked: Bool = false,
    timeout: TimeAmount = .seconds(120)
  ) async throws -> CollectedResponse {
    var request = HTTPClientRequest(url: url)
    request.method = .POST
    if let type { request.headers.add(name: "content-type", value: type) }
    request.body =
      isChunked ? .bytes(body, length: .unknown) : .bytes(ByteBuffer(bytes: body))
    return try await send(request, timeout: timeout)
  }
}
