import Testing
import WebTools

struct HTMLReadingTests {
  @Test func aPageReadsAsInABrowser() async throws {
    let page = try await read(
      """
      <!DOCTYPE html><html lang=en><head><title>
        Cats &amp; dogs </title><style>p { color: red }</style><script>if (a < b) "</p>"</script>
      <body>
      <h1>A heading</h1>
      <p>A paragraph with <a href="/c?d=1&amp;e">a link</a>
        and <b>more</b>.
      <ul><li>a list's item<ol><li>one of a list in it<li>another</ol><li>last</ul>
      <blockquote><p>said<p>written</blockquote>
      <pre>
      if x:
          y &lt; 1

      z</pre>
      <p>In <code>code</code>, 10<sup>6</sup> and <img src=cat.png alt="A cat"><hr>
      <dl><dt>Word<dd>what it means</dl>
      """)
    #expect(page.title == "Cats & dogs")
    #expect(page.notes.isEmpty)
    #expect(
      page.text == """
        # A heading
        A paragraph with [a link](https://example.test/c?d=1&e) and more.
        - a list's item
          1. one of a list in it
          2. another
        - last
        > said
        > written
        if x:
            y < 1

        z
        In `code`, 10^6 and [image "A cat"]
        ---
        Word
        : what it means
        """)
  }

  @Test func stripsInvisibleCharactersFromAttributes() async throws {
    func page(_ word: String) async throws -> ReadablePage {
      try await read(
        """
        <title>\(word)</title><img alt="\(word)"><textarea>\(word)</textarea>
        <select aria-label="\(word)"><option>\(word)</select>
        """)
    }
    let hiding = try await page("c&#xE0049;\u{e0067}a&#27;&#x202E;t")
    #expect(hiding.title == "cat")
    #expect(try await page("cat").text == hiding.text)
  }

  @Test(arguments: [
    ("<a href=c>x</a>", "[x](https://example.test/a/c)"),
    ("<a href='//other.test#d'>x</a>", "[x](https://other.test/#d)"),
    ("<a href='#d'>x</a>", "[x](#d)"),
    ("<base href=/z/><a href=c>x</a>", "[x](https://example.test/z/c)"),
    ("<a href='javascript:go()'>x</a>", "[link \"x\"]"),
    ("<a href='mailto:a@b.test'>x</a>", "[x](mailto:a@b.test)"),
    ("<a name=c>x</a>", "x"),
    ("<a href=c><img alt='A cat'></a>", "[A cat](https://example.test/a/c)"),
    (
      "<a href=c aria-label=Home><svg><title>y</title></svg></a>",
      "[Home](https://example.test/a/c)"
    ),
    ("<a href='#c'></a>x", "x"),
    (
      "<a href=c>x</a><a href=d>y</a>",
      "[x](https://example.test/a/c) [y](https://example.test/a/d)"
    ),
    ("<a href=c>x<a href=d>y</a>", "[x](https://example.test/a/c) [y](https://example.test/a/d)"),
    ("a <a href=c> x </a> b", "a [x](https://example.test/a/c) b"),
    ("<a href=c><h2>x</h2><p>y</p></a>z", "## [x y](https://example.test/a/c)\nz"),
    ("<a href=c><div>x</div></a>y", "[x](https://example.test/a/c)\ny"),
    ("<h2><a href=c>x</a></h2>", "## [x](https://example.test/a/c)"),
  ])
  func linksAreAbsolute(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }

  @Test(arguments: [
    "<p hidden>x</p>", "<div style='color:red; Display : NONE'><div>x</div>x</div>",
    "<span aria-hidden=true>x<span>x</span>x</span>", "<template><p>x</template>",
    "<noscript>x</noscript>", "<!-- <p>x -->", "<!-- > x -->", "<svg><text>x</text><g/></svg>",
    "<dialog>x</dialog>", "<input type=hidden value=x>", "<video>x</video>", "<? x ?>",
    "<script><!-- document.write('<script>x</script>'); x --></script>", "<iframe src=x>x</iframe>",
    "<STYLE>x</p></STYLE >", "<datalist><option>x</datalist>", "<p title='x", "<!x>", "</ x>",
    "<ul hidden><li>x<li>x</ul>", "\u{200b}&shy;&#xe0041;\u{e0041}",
  ])
  func skipsHiddenContent(_ html: String) async throws {
    #expect(try await read("a\(html)").text == "a")
    if !html.contains("title='x") { #expect(try await read("a \(html) b").text == "a b") }
  }

  @Test(arguments: [
    ("<p>a<p>b</div>c</span>", "a\nbc"),
    ("<b><p>a</b>b</p>c", "ab\nc"),
    ("a < b <3 <<i>c</i>", "a < b <3 <c"),
    ("a<br>b<br/>c</br>d", "a\nb\nc\nd"),
    ("<div hidden>x<p>x</div>a", "a"),
    ("<p hidden>x<div>a</div>", "a"),
    ("<div><table><tr><td>a</div>b</table>c</div>", "ab\nc"),
    ("<h1>a<h2>b</h1>c", "# a\n\n## b\nc"),
    ("<input value=a>b", "[textbox = \"a\"]b"),
    ("<a href=x title=\"a>b\" c=d>e</a>", "[e](https://example.test/a/x)"),
    ("<p class=a id=b/c>d", "d"),
    ("a<![CDATA[b]]>c", "ac"),
    ("<x-a><x-b>a</x-a>b</x-b>", "ab"),
    ("", ""),
    ("<", "<"),
    ("a</", "a"),
    ("a<p", "a"),
  ])
  func brokenPagesReadAsInABrowser(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }

  @Test func supportsSelfClosingXMLElements() async throws {
    let page = try await read(
      "<html><head><script src='a'/><title/></head><div hidden='hidden'/>a<![CDATA[<b>]]></html>",
      type: "application/xhtml+xml")
    #expect(page.text == "a<b>")
  }

  @Test(arguments: [
    ("&amp;&lt;&#65;&#x42;&#X43;", "&<ABC"),
    ("&eacute;&eacutex &copy &notit; &hellip;", "ééx © ¬it; …"),
    (
      "&#128;&#x99;&#0;&#xD800;&#x110000;&#99999999999999999999;",
      "€™\u{fffd}\u{fffd}\u{fffd}\u{fffd}"
    ),
    ("&RightArrow; &CounterClockwiseContourIntegral; &fjlig;", "→ ∳ fj"),
    ("<img alt='&copy &copyx &copy= &check;'>", "[image \"© &copyx &copy= ✓\"]"),
    ("a&nbsp;&nbsp;b &nosuch; & &; &#; &#x; &a", "a b &nosuch; & &; &#; &#x; &a"),
    ("<a href='?a=1&copy=2&lt;'>x</a>", "[x](https://example.test/a/b?a=1&copy=2%3C)"),
  ])
  func decodesCharacterReferences(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }
}
