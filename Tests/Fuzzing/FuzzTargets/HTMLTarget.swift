@testable import WebTools

/// A page in any encoding becomes UTF-8 text of a proportional size.
enum HTMLTarget {
  private static let address = WebAddress("https://example.com/a/b?c")

  static func run(_ input: [UInt8]) throws -> Bool {
    let html = try? TextDecoding.decode(input, contentType: "text/html", isMarkup: true)
    guard let address, let html else { return false }
    var options = ReadablePage.Options()
    options.fragment = "a"
    let page = HTMLPage(html, at: address, options)
    try require(page.text.isUTF8, "the text is UTF-8")
    try require(page.text.count <= 16 * html.count + 100, "the text is proportional to the page")
    try require((0...page.text.count).contains(page.section ?? 0), "the section is in the text")
    options.maximumBytes = 50
    let start = HTMLPage(html, at: address, options).text.prefix(options.maximumBytes)
    try require(start == page.text.prefix(options.maximumBytes), "a limit only cuts the text")
    return !page.text.isEmpty
  }
}
