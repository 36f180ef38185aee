import ChromeDevTools
import JSON

/// Finds the element that a URL fragment names in the text of a browser page.
///
/// That text has no HTML IDs. So a random word is inserted at the element before the page is read,
/// and removed from the text afterwards.
struct SectionMarker {
  /// Prepends the word to the first visible text in or after the element, which may be empty.
  private static let script = """
    function (names, word) {
      const target = names
        .map(name => document.getElementById(name) ?? document.anchors.namedItem(name))
        .find(Boolean);
      if (!target) return;
      const walker = document.createTreeWalker(document, NodeFilter.SHOW_TEXT);
      walker.currentNode = target;
      while (walker.nextNode()) {
        const text = walker.currentNode;
        const start = text.data.search(/\\S/);
        if (start < 0 || !text.parentElement.checkVisibility({ visibilityProperty: true })) continue;
        if (text.parentElement.closest("[aria-hidden=true], a[aria-label], button")) continue;
        text.insertData(start, word);
        return;
      }
    }
    """

  /// Only digits, because the page's text has `text-transform` applied.
  private let word = String(UInt64.random(in: .max / 2 ... .max))

  /// Marks the element that `fragment` names, if the page has one.
  func insert(at fragment: String, in page: Page) async throws(CDPError) {
    let document = try await page.call("Runtime.evaluate", ["expression": "document"])
    guard let object = document["result"]?["objectId"] else { return }
    let names = TextAnchor.elementNames(for: fragment).map { JSONValue.string($0) }
    _ = try await page.call(
      "Runtime.callFunctionOn",
      [
        "objectId": object,
        "functionDeclaration": .string(Self.script),
        "arguments": [["value": .array(names)], ["value": .string(word)]],
      ])
  }

  /// Removes the marker from the page's text.
  ///
  /// - Returns: The byte offset of the marked line, or nil if the text has no marker.
  func remove(from text: inout String) -> Int? {
    let bytes = Array(text.utf8)
    guard let range = bytes.firstRange(of: word.utf8) else { return nil }
    text = String(decoding: bytes.replacing(word.utf8, with: []), as: UTF8.self)
    return TextAnchor.lineStart(at: range.lowerBound, in: bytes)
  }
}
