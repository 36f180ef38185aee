import ChromeDevTools
import JSON

@testable import WebTools

extension Page {
  /// Runs a script in the page and returns its value, awaiting it if it is a promise.
  ///
  /// Values without a JSON form become null (`undefined`, functions) or a string (`"NaN"`,
  /// `"12n"`).
  ///
  /// - Throws: `scriptFailed` with the exception's text.
  @discardableResult
  func evaluate(
    _ expression: String, timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> JSONValue {
    let milliseconds = max(1, timeout / .milliseconds(1))
    let reply = try await call(
      "Runtime.evaluate",
      [
        "expression": .string(expression), "returnByValue": true, "awaitPromise": true,
        "userGesture": true, "timeout": .number(String(Int(min(milliseconds, 1e9)))),
      ],
      // Let the browser's own timeout fire first.
      timeout: timeout + .seconds(1))
    if let exception = reply["exceptionDetails"] { throw Self.error(of: exception) }
    guard let result = reply["result"] else {
      throw CDPError(.malformed, "a script ended without a result")
    }
    return result["value"] ?? result["unserializableValue"] ?? .null
  }

  /// Calls a JavaScript function, such as `(a, b) => a + b`, in the page.
  @discardableResult
  func call(
    function: String, _ arguments: [JSONValue], timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> JSONValue {
    let list = arguments.map { String(decoding: $0.encoded, as: UTF8.self) }
    return try await evaluate("(\(function))(\(list.joined(separator: ", ")))", timeout: timeout)
  }

  private static func error(of details: JSONValue) -> CDPError {
    let exception = details["exception"]
    let text =
      exception?["description"]?.string ?? exception?["value"].map { $0.text }
      ?? details["text"]?.string ?? "an error without a text"
    return CDPError(.scriptFailed, String(text.prefix(4096)))
  }

  /// Returns the document's title.
  func title(timeout: Duration = .seconds(10)) async throws(CDPError) -> String {
    try await evaluate("document.title", timeout: timeout).string ?? ""
  }
}

extension JSONValue {
  /// The string itself, or the JSON encoding of any other value.
  fileprivate var text: String { string ?? String(decoding: encoded, as: UTF8.self) }
}
