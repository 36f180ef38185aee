import ChromeDevTools
import JSON

extension Page {
  /// Runs a script in the page and returns its value, or that of the promise that it returns.
  ///
  /// What JSON has no value for becomes null (`undefined`, functions) or a string (`"NaN"`,
  /// `"Infinity"`, `"-0"`, `"12n"`).
  ///
  /// - Throws: `scriptFailed` with the error's own text. A script that does not end is stopped.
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
      // The browser stops it first, if it can.
      timeout: timeout + .seconds(1))
    if let exception = reply["exceptionDetails"] { throw Self.error(of: exception) }
    guard let result = reply["result"] else {
      throw CDPError(.malformed, "a script ended without a result")
    }
    return result["value"] ?? result["unserializableValue"] ?? .null
  }

  /// Runs a function in the page with arguments, `(a, b) => a + b` say, and returns its value as
  /// ``evaluate(_:timeout:)`` does.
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

  /// What the page calls itself.
  func title(timeout: Duration = .seconds(10)) async throws(CDPError) -> String {
    try await evaluate("document.title", timeout: timeout).string ?? ""
  }
}

extension JSONValue {
  /// A string as it is, all else as it is written.
  fileprivate var text: String { string ?? String(decoding: encoded, as: UTF8.self) }
}
