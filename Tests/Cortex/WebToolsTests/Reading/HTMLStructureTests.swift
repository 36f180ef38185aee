import Testing
import WebTools

struct HTMLStructureTests {
  private static let words = String(repeating: "Some words of the text. ", count: 20)

  @Test func dataTablesBecomeMarkdownRows() async throws {
    let page = try await read(
      """
      a<table><caption>Sizes</caption><thead><tr><th>Name<th>Size</thead>
      <tr><td>x<p>y</p></td><td><a href=c>1</a><br>2</td></tr><tr><td></td><td> </td></tr>
      <tr><td><td>3<td></table>b
      """)
    #expect(
      page.text == """
        a
        Sizes
        | Name | Size |
        |---|---|
        | x y | [1](https://example.test/a/c) 2 |
        |  | 3 |  |
        b
        """)
  }

  @Test func layoutTablesAreFlattened() async throws {
    let page = try await read(
      """
      <table><tr><td><table><tr><td>1.</td><td><a href=c>x</a></td></tr>
      <tr><td><h2>News</h2><ul><li>y</ul></td></tr></table></td><td>z</td></tr></table>
      """)
    #expect(page.text == "1. [x](https://example.test/a/c)\n\n## News\n- y\nz")
  }

  @Test func formControlsAreCompact() async throws {
    let page = try await read(
      """
      <form action=/s><label>Name <input name=n value="Bob" required></label>
      <input type=checkbox checked> I agree <input type=password value=secret placeholder=Password>
      <select aria-label=Country><option>Germany<option selected>France</select>
      <textarea placeholder=Text>a &lt;b>
      c</textarea><button><i></i><div>Save</div></button><button aria-label=Close></button>
      <input type=submit value=Send></form>
      """)
    #expect(
      page.text == """
        Name [textbox = "Bob" required] [checkbox checked] I agree [textbox "Password"] \
        [combobox "Country" = "France" of "Germany", "France"] [textbox "Text" = "a <b>\\nc"] \
        [button "Save"] [button "Close"] [button "Send"]
        """)
  }

  @Test(arguments: [
    ("H<sub>2</sub>O, 1<sup>st</sup>, x<sup>-1</sup>, a <sup>b</sup>", "H_2O, 1^st, x^-1, a b"),
    ("<ruby>漢<rp>(</rp><rt>かん</rt><rp>)</rp></ruby>字", "漢(かん)字"),
    ("<q>a</q> <math alttext='x^2'><mi>x</mi></math>", "“a” x^2"),
    ("<ol start=3><li>a<li value=7>b<li>c</ol>", "3. a\n7. b\n8. c"),
    ("<ul><li><p>a<p>b<li><ul><li>c</ul></ul>", "- a\n  b\n- - c"),
    ("<pre>\ta\n  b <b>c</b>\n\n\n\nd\n</pre>", "    a\n  b c\n\nd"),
    ("x<listing>a\n  b</listing>y", "x\na\n  b\ny"),
    ("a <style>x</styles></stylesheetforprint></STYLE > b", "a b"),
    (
      "<iframe title=Map src=/m></iframe><iframe src=/ad></iframe>",
      "[frame \"Map\"](https://example.test/m)"
    ),
  ])
  func preservesInlineSemantics(_ html: String, _ text: String) async throws {
    #expect(try await read(html).text == text)
  }

  @Test(arguments: ["main", "article", "div role=main"])
  func prefersTheMainContent(_ tag: String) async throws {
    let name = tag.prefix { $0 != " " }
    let html = """
      <title>T</title><header>Brand</header><nav>Menu \(Self.words)\(Self.words)</nav>
      <\(tag)><nav>On this page</nav><h1>Title</h1><p>\(Self.words)</p>
      <div class=cookie-banner>Cookies?</div></\(name)><footer>Imprint</footer>
      """
    let page = try await read(html)
    #expect(page.text.hasPrefix("# Title\nSome words"))
    #expect(page.text.hasSuffix("of the text."))
    #expect(page.notes.count == 1)
    #expect(page.notes.first?.hasPrefix("Left out: ") == true)

    var options = ReadablePage.Options()
    options.prefersMainContent = false
    let all = try await ReadablePage(response(html.utf8), options)
    #expect(["Brand", "Menu", "On this page", "Cookies?", "Imprint"].allSatisfy(all.text.contains))
    #expect(all.notes.isEmpty)
  }

  @Test func ignoresASmallMainRegion() async throws {
    let page = try await read(
      "<main>Loading</main><div>\(Self.words)</div><footer>Imprint</footer>")
    #expect(page.text.hasPrefix("Loading\nSome words"))
    #expect(page.text.hasSuffix("\nImprint"))
    #expect(page.notes.isEmpty)
  }

  @Test func reportsPagesThatNeedScripts() async throws {
    let page = try await read("<title>App</title><div id=root></div><script src=app.js></script>")
    #expect(page.text.isEmpty)
    #expect(page.title == "App")
    #expect(page.notes == ["The page has no text without its scripts, which were not run."])
  }

  @Test func unclosedLinkDoesNotSwallowThePage() async throws {
    let page = try await read("<a href=c>x <p>\(Self.words)\(Self.words)\(Self.words)<p>a<p>b")
    #expect(page.text.hasSuffix("](https://example.test/a/c)\na\nb"))
  }
}
