import TestSupport
import Testing
import WebTools

/// Extraction takes linear time on any page.
struct BoundedReadingTests {
  private static let repeated = [
    "<", "<a", "<a ", "</", "<!--", "<!", "<?", "&", "&#", "&#1", "&amp", "<div>", "</div>", "<b>",
    "<a href=x>", "<a href=x>y", "<a href=#x>", "</a>", "<i hidden>", "</i>", "<p>", "<p>a", "</p>",
    "<li>", "<li>a", "<ul>", "<ul><li>a", "<table>", "<td>", "<td>a", "<tr><td>a", "<h1>", "<h1>a",
    "<select>", "<option>a", "<svg>", "<svg/>", "<title>", "<script>", "<script><!--", "<pre>\n\n",
    "<sup>", "<sup>a", "<code>", "<code>a", "<button>", "<button>a", "<dd>a", "<blockquote>a", " ",
    "\n", "<x a='", "<x a=\"b\"", "<br>", "<hr>", "<img alt=a>", "<input>", "<main>", "<nav>a",
    "\0",
    "<math>", "<![CDATA[", "é", "\u{200b}", "</script", "<a href=x><p></a>", "<a><b></a>",
    "<table><a>", "<span hidden><div></span>", "a", "<base href=x>", "=", "/",
  ]

  @Test func boundsLinkResolutionAgainstALongBase() async throws {
    let base = "<base href=/\(String(repeating: "a", count: 3000))/>"
    let links = String(repeating: "<a href=x></a>", count: 1000)
    let page = try await read("\(base)<a href=/1>first</a>\(links) <a href=/2>last</a>")
    #expect(page.text == "[first](https://example.test/1) last")
  }

  @Test(arguments: ["", "<a href=x>", "<pre>", "<a ", "<script>"])
  func repetitivePagesTakeLinearTime(_ start: String) async throws {
    for part in Self.repeated {
      let count = Soak.size(200, soaking: 1250) / part.utf8.count
      try await LinearTime.require("\(start)\(part)", from: count) { count in
        start + String(repeating: part, count: count)
      } work: { html in
        // The reader stops at its limit, so that must be out of reach.
        let page = try await read(html, maximumBytes: 16 << 20)
        #expect(!page.notes.contains("Cut: there is more text."))
      }
    }
  }

  @Test func truncatesTheEndAndSaysSo() async throws {
    let text = (1...2000).map { "<p>word\($0)</p>" }.joined()
    let page = try await read(text, maximumBytes: 58)
    #expect(page.text == (1...9).map { "word\($0)" }.joined(separator: "\n") + "\nword")
    #expect(page.notes == ["Cut: there is more text."])
  }

  @Test func truncatedTextIsAPrefixOfTheFullText() async throws {
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(300, soaking: 1500) {
      let page = Self.randomPage(using: &random)
      var options = ReadablePage.Options()
      let whole = try await ReadablePage(response(page), options)
      options.maximumBytes = Int.random(in: 0...200, using: &random)
      let start = try await ReadablePage(response(page), options)
      #expect(start.text.utf8.count <= options.maximumBytes)
      #expect(
        whole.text.utf8.starts(with: start.text.utf8), "\(String(decoding: page, as: UTF8.self))")
      #expect(!whole.text.utf8.contains { $0 < 0x20 && $0 != 0x0a && $0 != 0x09 })
      #expect(start.text == whole.text || start.notes == ["Cut: there is more text."])
    }
  }

  @Test(arguments: UInt64(0)..<20)
  func escapedTextSurvivesAnyInlineMarkup(seed: UInt64) async throws {
    let markup = ["", "<b>", "</b>", "<i title='>'>", "<!-- > -->", "<script>a<b</script>"]
    var random = SeededRandom(seed: seed)
    var html = ""
    var text = ""
    for _ in 0..<300 {
      let scalar = "a<>&;#'é漢😀".unicodeScalars.randomElement(using: &random) ?? "a"
      html += markup.randomElement(using: &random) ?? ""
      html += scalar == "<" || scalar == "&" ? "&#\(scalar.value);" : String(scalar)
      text += String(scalar)
    }
    let page = try await read(html)
    #expect(page.text == text)
  }

  /// Random fragments, with some corruption.
  private static func randomPage(using random: inout SeededRandom) -> [UInt8] {
    let others = [
      "word", " and ", "</li>", "</ul>", "</td>", "</tr>", "</table>", "</h1>", "</pre>", "</main>",
      "</select>", "</button>", "</svg>", "</sup>", "</code>", "<th>b", "-->", "'>", "\">", "漢字",
      "<ol>", "</ol>", "<caption>c", "<article>", "<footer>", "<q>", "<rt>c", "&lt;", "😀",
    ]
    var page: [UInt8] = []
    for _ in 0..<Int.random(in: 0...40, using: &random) {
      page +=
        ((Bool.random(using: &random) ? repeated : others).randomElement(using: &random) ?? "").utf8
    }
    if !page.isEmpty, Bool.random(using: &random) {
      page[Int.random(in: 0..<page.count, using: &random)] = .random(in: 0...255, using: &random)
    }
    return page
  }
}
