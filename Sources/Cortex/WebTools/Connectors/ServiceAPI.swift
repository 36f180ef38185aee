import Agent
import Core
import JSON
import NIOHTTP1

/// Asks the API of a service, and says in words for a model what went wrong.
struct ServiceAPI: Sendable {
  /// The most bytes of an answer in JSON.
  static let maximumResponseBytes = 8 << 20

  /// As people call it.
  let name: String
  let client: any WebClient
  /// Where its methods are; credentials go to no other origin.
  let base: WebAddress

  /// - Parameters:
  ///   - path: behind that of the base, with a slash in front; escaped, see ``escaped(_:)``.
  ///   - query: names and values as they are.
  func address(_ path: String, _ query: [(String, String)] = []) -> WebAddress {
    let start = base.path.last == "/" ? String(base.path.dropLast()) : base.path
    return WebAddress(
      origin: base.origin, path: start + path, query: query.isEmpty ? nil : Self.form(query))
  }

  /// As queries and forms have it.
  static func form(_ fields: [(String, String)]) -> String {
    fields.map { "\(PercentEncoding.encode($0))=\(PercentEncoding.encode($1))" }
      .joined(separator: "&")
  }

  /// Parts of a path, each with a slash in front.
  static func escaped(_ parts: some Sequence<String>) -> String {
    parts.map { "/" + PercentEncoding.encode($0) }.joined()
  }

  /// - Returns: an answer of any status.
  func send(_ request: WebRequest) async throws -> WebResponse {
    var request = request
    // GitHub answers nobody without a name.
    request.headers.replaceOrAdd(name: "user-agent", value: "hippocampus")
    do throws(WebError) {
      return try await client.send(request)
    } catch {
      if error.kind == .cancelled { throw CancellationError() }
      throw ToolError("\(name) did not answer: \(error)")
    }
  }

  func json(_ response: WebResponse) throws(ToolError) -> JSONValue {
    if response.isTruncated { throw ToolError("\(name) answered with more than can be read.") }
    do throws(JSONError) {
      return try JSONValue(
        parsing: response.body, limits: .init(bytes: Self.maximumResponseBytes, depth: 64))
    } catch {
      throw ToolError("\(name) answered with something else than it should (no valid JSON).")
    }
  }

  /// For what has the wrong shape though it is JSON.
  var unexpectedResponse: ToolError {
    ToolError("\(name) answered with something else than it should (unexpected JSON).")
  }

  /// For an answer that asks to come back later.
  ///
  /// - Parameter seconds: nil if it does not say when.
  func rateLimited(for seconds: Int64?) -> ToolError {
    ToolError(
      "\(name) takes no more requests for now. Try again \(RetryDelay.text(seconds ?? 60)).")
  }
}

/// How long to wait, as a service says it.
enum RetryDelay {
  /// The seconds of `Retry-After`; nil if there are none. Dates are not read: none of the services
  /// sends one.
  static func seconds(of response: WebResponse) -> Int64? {
    response.header("retry-after").flatMap { Int64($0) }
  }

  static func text(_ seconds: Int64) -> String {
    switch seconds {
    case ...1: "in a second"
    case ...119: "in \(seconds) seconds"
    // Rounded up: too early is worse than too late.
    case ...7199: "in \((seconds + 59) / 60) minutes"
    case ...172_800: "in \((seconds + 3599) / 3600) hours"
    default: "in some days"
    }
  }
}
