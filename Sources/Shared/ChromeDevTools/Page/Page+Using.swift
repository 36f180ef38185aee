import JSON

extension Page {
  /// Clicks in the middle of an element, as a user would.
  ///
  /// - Parameter number: as ``AccessibleText/Options/showsNumbers`` shows it.
  package func click(_ number: Int, timeout: Duration = .seconds(10)) async throws(CDPError) {
    let element: JSONValue = ["backendNodeId": .number(String(number))]
    // Elements without a box cannot be scrolled to, and have no middle either.
    _ = try await call("DOM.scrollIntoViewIfNeeded", element, timeout: timeout)
    let quads = try await call("DOM.getContentQuads", element, timeout: timeout)
    guard let quad = quads["quads"]?.array?.first?.array, quad.count == 8 else {
      throw CDPError(.malformed, "element \(number) is not shown")
    }
    let numbers = quad.compactMap { if case .number(let text) = $0 { Double(text) } else { nil } }
    let x = stride(from: 0, to: numbers.count, by: 2).reduce(0) { $0 + numbers[$1] } / 4
    let y = stride(from: 1, to: numbers.count, by: 2).reduce(0) { $0 + numbers[$1] } / 4
    for type in ["mouseMoved", "mousePressed", "mouseReleased"] {
      _ = try await call(
        "Input.dispatchMouseEvent",
        [
          "type": .string(type), "x": .number("\(x)"), "y": .number("\(y)"),
          "button": .string(type == "mouseMoved" ? "none" : "left"),
          "clickCount": type == "mouseMoved" ? 0 : 1,
        ], timeout: timeout)
    }
  }

  /// Puts a text in place of what a field has, as a user would; in a list, chooses the entry with
  /// that text or value.
  ///
  /// - Parameter number: as ``AccessibleText/Options/showsNumbers`` shows it.
  package func fill(
    _ number: Int, with text: String, timeout: Duration = .seconds(10)
  ) async throws(CDPError) {
    let element: JSONValue = ["backendNodeId": .number(String(number))]
    let resolved = try await call("DOM.resolveNode", element, timeout: timeout)
    guard let object = resolved["object"]?["objectId"] else {
      throw CDPError(.malformed, "there is no element \(number)")
    }
    defer { add(chore: "Runtime.releaseObject", ["objectId": object]) }
    let outcome = try await call(
      "Runtime.callFunctionOn",
      [
        "objectId": object, "functionDeclaration": .string(Self.select), "returnByValue": true,
        "arguments": [["value": .string(text)]], "userGesture": true,
      ], timeout: timeout)
    switch outcome["result"]?["value"]?.string {
    case "chosen": return
    case "selected": break
    default: throw CDPError(.scriptFailed, "element \(number) takes no text, or not this one")
    }
    _ = try await call("Input.insertText", ["text": .string(text)], timeout: timeout)
  }

  /// Chooses in a list; of a field, selects all, so that what is typed takes its place.
  private static let select = """
    function (text) {
      if (this instanceof HTMLSelectElement) {
        const option = [...this.options].find(o => o.label.trim() === text || o.value === text);
        if (!option) return "none";
        option.selected = true;
        this.dispatchEvent(new Event("input", { bubbles: true }));
        this.dispatchEvent(new Event("change", { bubbles: true }));
        return "chosen";
      }
      if (this.disabled || this.readOnly) return "none";
      this.focus();
      if (typeof this.select === "function") this.select();
      else if (this.isContentEditable) getSelection().selectAllChildren(this);
      else return "none";
      if (text !== "") return "selected";
      document.execCommand("delete");
      return "chosen";
    }
    """
}
