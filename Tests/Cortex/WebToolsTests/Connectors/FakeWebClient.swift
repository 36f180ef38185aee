import Agent
import Core
import JSON
import NIOHTTP1
import Testing
import WebTools

/// A `WebClient` that calls a fake service directly. It truncates responses as the real one does.
struct FakeWebClient: WebClient {
  private let requests = Observed<[WebRequest]>([])
  private let payload: @Sendable (WebRequest) -> WebResponse

  init(payload: @escaping @Sendable (WebRequest) -> WebResponse) { self.payload = payload }

  func send(_ request: WebRequest) async throws(WebError) -> WebResponse {
    requests.update { $0.append(request) }
    if request.address.path.hasSuffix("/unreachable") {
      throw WebError(.timedOut, "nobody answered in time")
    }
    var response = payload(request)
    if response.body.count > request.limit {
      response.body.removeLast(response.body.count - request.limit)
      response.isTruncated = true
    }
    return response
  }

  /// The requests, in order.
  var sent: [WebRequest] { requests.current }
  var paths: [String] { sent.map(\.address.path) }
}

extension WebRequest {
  func payload(
    _ body: String, status: Int = 200, _ headers: HTTPHeaders = [:],
    type: String = "application/json; charset=utf-8"
  ) -> WebResponse {
    payload(Array(body.utf8), status: status, headers, type: type)
  }

  func payload(
    _ body: [UInt8], status: Int = 200, _ headers: HTTPHeaders = [:], type: String
  ) -> WebResponse {
    var headers = headers
    headers.add(name: "content-type", value: type)
    return WebResponse(status: status, headers: headers, body: body, address: address)
  }

  /// The fields of the query, or of a form.
  static func fields(_ text: String?) -> [String: String] {
    var fields: [String: String] = [:]
    for field in text?.split(separator: "&") ?? [] {
      let parts = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      let texts = parts.compactMap { PercentEncoding.decodeText($0.utf8, plusIsSpace: true) }
      guard texts.count == 2, fields[texts[0]] == nil else { return ["malformed": text ?? ""] }
      fields[texts[0]] = texts[1]
    }
    return fields
  }

  var fields: [String: String] { Self.fields(address.query) }
}

extension Connector {
  /// Opens a URL.
  func open(_ text: String) async throws -> ToolResult {
    let link = try #require(WebLink(text))
    #expect(canOpen(link.address))
    let result = try await open(link) { #expect(!$0.isEmpty) }
    #expect(result.source == link.address.description)
    return result
  }

  /// Returns the error message that the model would get.
  func failure(of text: String) async throws -> String {
    let error = await #expect(throws: ToolError.self) { try await open(text) }
    return try #require(error).description
  }
}

func contains(_ text: String, _ parts: String...) -> Bool {
  var rest = text[...]
  for part in parts {
    guard let range = rest.firstRange(of: part) else {
      Issue.record("\(part.debugDescription) is not, or not in order, in:\n\(text.prefix(3000))")
      return false
    }
    rest = rest[range.upperBound...]
  }
  return true
}
