import LocalServers
import TestSupport
import Testing

@testable import WebTools

@Suite(.serialized, SharedChromium()) struct AccessibleTextTests {
  private static let page = LocalPage(
    """
    <!doctype html><meta charset=utf-8><title>T</title>
    <nav><ul><li><a href="/one">One</a></li><li><a href="#part">Part</a></li></ul></nav>
    <main><h1>Main <em>title</em></h1>
    <p>A paragraph with <b>bold</b>, <code>code</code> and <a href="http://other.test/">a link</a>.<br>
    Second&nbsp;line.</p>
    <div>one</div><div>two <span>and</span> three</div>
    <ol><li>first<ul><li>nested</li></ul></li><li>second</li></ol>
    <table><caption>Prices</caption><tr><th>A</th><th>B</th></tr>
    <tr><td>1</td><td>2 <a href="/x">x</a></td></tr></table>
    <form><label>Name <input value="Bob" required></label>
    <label for=m>Mail</label><input id=m>
    <input type=checkbox checked aria-label="Agree"><select aria-label="Country">
    <option>DE<option selected>FR</select><button type=button disabled>Save</button>
    <textarea aria-label=Notes>hello\nthere</textarea><input type=password value=secret
    aria-label=Secret></form>
    <img src=x alt="A cat"><img src=y alt=""><div hidden>hidden</div><p aria-hidden=true>unsaid</p>
    <button aria-expanded=false>Menu</button><pre>line1\n  line2</pre>
    <blockquote>quoted</blockquote><hr>
    <a href="/card"><h3>Card</h3><p>about it</p></a>
    <iframe srcdoc="<h2>Inside</h2><p>of a frame</p>"></iframe>
    <dl><dt>term</dt><dd>meaning</dd></dl>
    <a href="javascript:void(0)">Do</a> <span>\u{e900}icon</span></main>
    """)

  @Test func aPageIsRenderedAsText() async throws {
    try await withChromium(["/": Self.page]) { browser, address in
      try await browser.withPage { page in
        try await page.navigate(to: address + "/")
        let text = try await page.accessibleText()
        let expected = """
          - [One](\(address)/one)
          - [Part](#part)

          # Main title
          A paragraph with bold, `code` and [a link](http://other.test/).
          Second line.
          one
          two and three
          1. first
            - nested
          2. second
          Prices
          | A | B |
          |---|---|
          | 1 | 2 [x](\(address)/x) |
          [textbox "Name" = "Bob" required] [textbox "Mail"] [checkbox "Agree" checked] [combobox "Country" = "FR" of "DE", "FR"] \
          [button "Save" disabled] [textbox "Notes" = "hello\\nthere"] [textbox "Secret" = "••••••"]
          [image "A cat"] [button "Menu" collapsed]
          line1
            line2
          > quoted
          ---

          ### [Card about it](\(address)/card)

          ## Inside
          of a frame
          term
          : meaning
          [link "Do"] icon
          """
        #expect(text.text == expected)
        #expect(!text.isTruncated)
        var options = AccessibleText.Options()
        options.maximumBytes = 300
        options.includesURLs = false
        let short = try await page.accessibleText(options)
        #expect(short.isTruncated)
        #expect(short.text.utf8.count <= 300)
        #expect(short.text.hasPrefix("- One\n- Part\n\n# Main title\n"))
      }
    }
  }

  @Test func anOversizedPageIsTruncated() async throws {
    let rows = LocalPage(
      "<body><script>for (let i = 0; i < \(Soak.size(1500, soaking: 3000)); i++) { const p = document.createElement('p');"
        + "p.textContent = 'row ' + i; document.body.append(p) }"
        + "let d = document.body; for (let i = 0; i < 1000; i++) d = d.appendChild("
        + "document.createElement('div')); d.textContent = 'deep'</script>")
    try await withChromium(["/": rows]) { browser, address in
      try await browser.withPage { page in
        try await page.navigate(to: address + "/", timeout: .seconds(60))
        var options = AccessibleText.Options()
        options.maximumBytes = 10_000
        let text = try await page.accessibleText(options, timeout: .seconds(120))
        #expect(text.isTruncated)
        #expect(text.text.hasPrefix("row 0\nrow 1\n"))
        #expect(text.text.utf8.count <= 10_000)
      }
    }
  }
}
