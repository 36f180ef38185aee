import Agent
import Core
import JSON
import NIOHTTP1

/// Calls the HTTP API of GitHub, Slack or Google for the agent's `open_url` tool, and turns
/// failures into messages for the model.
struct ServiceAPI: Sendable {
  static let maximumResponseBytes = 8 << 20

  /// The service's name in error messages.
  let name: String
  let client: any WebClient
  /// The base URL. Credentials are sent to this origin only.
  let base: WebAddress

  /// Builds a URL below the base. `path` is percent-encoded and starts with a slash; `query` is not
  /// yet encoded.
  func address(_ path: String, _ query: [(String, String)] = []) -> WebAddress {
    let start = base.path.last == "/" ? String(base.path.dropLast()) : base.path
    return WebAddress(
      origin: base.origin, path: start + path, query: query.isEmpty ? nil : Self.form(query))
  }

  /// Encodes a query string or form body.
  static func form(_ fields: [(String, String)]) -> String {
    fields.map { "\(PercentEncoding.encode($0))=\(PercentEncoding.encode($1))" }
      .joined(separator: "&")
  }

  /// Percent-encodes path components and prefixes each with a slash.
  static func escaped(_ parts: some Sequence<String>) -> String {
    parts.map { "/" + PercentEncoding.encode($0) }.joined()
  }

  /// Returns the response, whatever its status.
  func send(_ request: WebRequest) async throws -> WebResponse {
    var request = request
    // GitHub rejects requests without a user agent.
    request.headers.replaceOrAdd(name: "user-agent", value: "hippocampus")
    do throws(WebError) {
      return try await client.send(request)
    } catch {
      if error.kind == .cancelled { throw CancellationError() }
      throw ToolError("The request to \(name) failed: \(error)")
    }
  }

  func json(_ response: WebResponse) throws(ToolError) -> JSONValue {
    if response.isTruncated { throw ToolError("The response from \(name) is too large.") }
    do throws(JSONError) {
      return try JSONValue(
        parsing: response.body, limits: .init(bytes: Self.maximumResponseBytes, depth: 64))
    } catch {
      throw ToolError("\(name) returned an unexpected response (invalid JSON).")
    }
  }

  /// The error for valid JSON with the wrong structure.
  var unexpectedResponse: ToolError {
    ToolError("\(name) returned an unexpected response (unexpected JSON).")
  }

  /// The error for a status of 500 or higher.
  func serverError(_ response: WebResponse) -> ToolError {
    ToolError("\(name) returned a server error (\(response.status)). Try again later.")
  }

  /// The error for a rate-limited request. `seconds` is nil if the service gave no delay.
  func rateLimited(for seconds: Int64?) -> ToolError {
    ToolError("The rate limit of \(name) is exceeded. Try again \(Self.delay(seconds ?? 60)).")
  }

  private static func delay(_ seconds: Int64) -> String {
    switch seconds {
    case ...1: "in a second"
    case ...119: "in \(seconds) seconds"
    // Round up, so that the retry is not too early.
    case ...7199: "in \((seconds + 59) / 60) minutes"
    case ...172_800: "in \((seconds + 3599) / 3600) hours"
    default: "in a few days"
    }
  }
}

extension WebResponse {
  /// `Retry-After` in seconds. The date form is ignored: none of the services uses it.
  var retryAfter: Int64? { header("retry-after").flatMap { Int64($0) } }
}
