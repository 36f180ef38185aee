import Testing
import WebTools

/// How pages are read when no browser is available.
struct HTMLReadingTests {
  @Test func aPageKeepsItsTextHeadingsAndLinks() async throws {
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
      <pre>if x:
          y &lt; 1

      z</pre>
      <p>In <code>code</code>, 10<sup>6</sup> and <img src=cat.png alt="A cat"><hr>
      <dl><dt>Word<dd>what it means</dl>
      <table><tr><td>a<td><td>b</table>
      """)
    #expect(page.title == "Cats & dogs")
    #expect(page.notes.isEmpty)
    #expect(
      page.text == """
        # A heading
        A paragraph with [a link](https://example.test/c?d=1&e) and more.
        - a list's item
        - one of a list in it
        - another
        - last
        said
        written
        if x:
            y < 1

        z
        In code, 10^6 and A cat
        Word
        what it means
        | a | | b
        """)
  }

  @Test func stripsInvisibleCharactersFromAttributes() async throws {
    func page(_ word: String) async throws -> ReadablePage {
      try await read(
        """
        <title>\(word)</title><img alt="\(word)"><textarea>\(word)</textarea>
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
    ("<a href='javascript:go()'>x</a>", "x"),
    ("<a href='mailto:a@b.test'>x</a>", "[x](mailto:a@b.test)"),
    ("<a name=c>x</a>", "x"),
    ("<a href=c><img alt='A cat'></a>", "[A cat](https://example.test/a/c)"),
    ("<a href='#c'></a>x", "x"),
    (
      "<a href=c>x</a><a href=d>y</a>",
      "[x](https://example.test/a/c)[y](https://example.test/a/d)"
    ),
    ("<a href=c>x<a href=d>y</a>", "[x](https://example.test/a/c)[y](https://example.test/a/d)"),
    ("a <a href=c> x </a> b", "a [x](https://example.test/a/c) b"),
    ("<a href=c><h2>x</h2><p>y</p></a>z", "## [x\ny](https://example.test/a/c)\nz"),
    ("<a href=c><div>x</div></a>y", "[x](https://example.test/a/c)\ny"),
    ("<h2><a href=c>x</a></h2>", "## [x](https://example.test/a/c)"),
  ])
  func linksAreAbsolute(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }

  @Test(arguments: [
    "<template><p>x</template>", "<!-- <p>x -->", "<!-- > x -->", "<svg><text>x</text><g/></svg>",
    "<input type=hidden value=x>", "<? x ?>", "<iframe src=x>x</iframe>", "<script src='x'/>",
    "<STYLE>x</p></STYLE >", "<p title='x", "<!x>", "</ x>", "\u{200b}&shy;&#xe0041;\u{e0041}",
  ])
  func skipsWhatIsNotText(_ html: String) async throws {
    #expect(try await read("a\(html)").text == "a")
    if !html.contains("title='x") { #expect(try await read("a \(html) b").text == "a b") }
  }

  @Test(arguments: [
    ("<p>a<p>b</div>c</span>", "a\nb\nc"),
    ("<b><p>a</b>b</p>c", "ab\nc"),
    ("a < b <3 <<i>c</i>", "a < b <3 <c"),
    ("a<br>b<br/>c</br>d", "a\nb\nc\nd"),
    ("<a href=x title=\"a>b\" c=d>e</a>", "[e](https://example.test/a/x)"),
    ("<p class=a id=b/c>d", "d"),
    ("a<![CDATA[b]]>c", "ac"),
    ("<x-a><x-b>a</x-a>b</x-b>", "ab"),
    ("", ""),
    ("<", "<"),
    ("a</", "a"),
    ("a<p", "a"),
  ])
  func toleratesBrokenMarkup(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }

  @Test func reportsPagesWithoutText() async throws {
    let page = try await read("<div id=root></div><script src=app.js></script>")
    #expect(page.notes == ["The page has no text. Its scripts were not run."])
  }

  @Test(arguments: [
    "<META charset=latin1>", "<meta http-equiv=Content-Type content='text/html; charset=latin1'>",
  ])
  func usesTheDeclaredEncoding(_ declaration: String) async throws {
    let body = Array(declaration.utf8) + [0xe9]
    let page = try await ReadablePage(response(body, type: "text/html"))
    #expect(page.text == "é")
  }

  @Test(arguments: [
    ("&amp;&lt;&#65;&#x42;&#X43;", "&<ABC"),
    ("&#128;&#x99;&hellip;&amp;lt;", "€™…&lt;"),
    ("&RightArrow; &#xD800; &#99999999999999999999; &#0", "→ \u{FFFD} \u{FFFD} \u{FFFD}"),
    ("&notin; &notit; &copy2027 &eacute &#000000000065x &fjlig;", "∉ ¬it; ©2027 é Ax fj"),
    ("a&nbsp;&nbsp;b &nosuch; & &; &#; &#x; &a", "a b &nosuch; & &; &#; &#x; &a"),
    ("<a href='?a=1&copy=2&lt;'>x</a>", "[x](https://example.test/a/b?a=1&copy=2%3C)"),
  ])
  func decodesCharacterReferences(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }
}
