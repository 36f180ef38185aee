import ChromeDevTools
import DevToolsTestSupport
import JSON
import LocalServers
import NIOPosix
import TestSupport
import Testing
import WebSocket

@testable import WebTools

@Suite(.serialized, SharedChromium()) struct PageTests {
  @Test func scriptsReturnValuesAndErrors() async throws {
    try await withChromium { browser, _ in
      try await browser.withPage { page in
        try Task.checkCancellation()
        #expect(try await page.evaluate("1 + 1") == 2)
        #expect(
          try await page.evaluate("Promise.resolve({a: [1, 'x', null]})")["a"] == [1, "x", .null])
        #expect(try await page.evaluate("undefined") == .null)
        #expect(try await page.evaluate("NaN") == "NaN")
        #expect(try await page.evaluate("12n") == "12n")
        #expect(
          try await page.call(function: "(a, b) => a + b.c", ["x\"\u{2028}", ["c": 2]])
            == .string("x\"\u{2028}2"))
        let thrown = await cdpError { try await page.evaluate("null.x") }
        #expect(thrown?.kind == .scriptFailed)
        #expect(thrown?.description.contains("TypeError") == true)
        #expect(await cdpError { try await page.evaluate("throw 'word'") }?.message == "word")
        #expect(await cdpError { try await page.evaluate("(") }?.kind == .scriptFailed)
        let endless = await cdpError {
          try await page.evaluate("while (true) {}", timeout: .milliseconds(300))
        }
        #expect(endless != nil)
        let never = await cdpError {
          try await page.evaluate("new Promise(() => {})", timeout: .seconds(3))
        }
        #expect(never?.kind == .timedOut)
        #expect(try await page.evaluate("'still ' + 'there'") == "still there")
      }
    }
  }

  @Test func aScreenshotIsAJPEGOfTheViewport() async throws {
    let tall = LocalPage("<body style='margin:0;height:3000px;background:red'>")
    try await withChromium(["/tall": tall]) { browser, address in
      var options = PageOptions()
      options.viewport = (400, 300)
      try await browser.withPage(options) { page in
        try await page.navigate(to: address + "/tall")
        let image = try await page.screenshot()
        #expect(image.starts(with: [0xff, 0xd8, 0xff]))
        // The frame header of a baseline JPEG: 8 bits per sample, 300 lines of 400 pixels.
        let header: [UInt8] = [0xff, 0xc0, 0x00, 0x11, 0x08, 0x01, 0x2c, 0x01, 0x90]
        #expect(image.firstRange(of: header) != nil)
      }
    }
  }

  @Test func pagesAreIsolatedAndDisposeOfTheirContexts() async throws {
    try await withChromium(["/": LocalPage("x")]) { browser, address in
      try await browser.withPage { first in
        try await browser.withPage { second in
          for page in [first, second] { try await page.navigate(to: address + "/") }
          try await first.evaluate("document.cookie = 'a=1'; localStorage.b = 2")
          #expect(try await second.evaluate("document.cookie + localStorage.b") == "undefined")
          // Screenshots also work for a background page.
          for page in [first, second] { #expect(try await page.screenshot().count > 100) }
        }
      }
      try await waitUntil("both contexts are gone") {
        let contexts = try await browser.client.call("Target.getBrowserContexts")
        return contexts["browserContextIds"]?.array?.count == 0
      }
      // A deallocated page closes too.
      let gone = browser.client.events(of: .browser, ["Target.detachedFromTarget"])
      do {
        let page = try await browser.openPage()
        #expect(page.url == "about:blank")
      }
      _ = try await gone.next()
    }
  }

  @Test func aCrashFailsPendingCalls() async throws {
    try await withChromium { browser, _ in
      let page = try await browser.openPage()
      async let waiting = cdpError {
        try await page.evaluate("new Promise(() => {})", timeout: .seconds(120))
      }
      _ = try? await page.call("Page.crash")
      #expect(await waiting?.kind == .crashed)
      #expect(await cdpError { _ = try await page.title() }?.kind == .crashed)
      // The browser survives.
      try await browser.withPage { page in
        try Task.checkCancellation()
        #expect(try await page.evaluate("1") == 1)
      }
      await page.close()
    }
  }

  @Test func aKilledBrowserFailsPendingCalls() async throws {
    try await withLocalProcesses { processes in
      let chromium = try await ChromiumBrowser.start(in: processes)
      try await withBrowser(
        at: BrowserEndpoint(chromium.webSocketAddress), configuration: testConfiguration,
        on: MultiThreadedEventLoopGroup.singleton
      ) { browser in
        let page = try await browser.openPage()
        async let waiting = cdpError {
          try await page.evaluate("new Promise(() => {})", timeout: .seconds(120))
        }
        try await chromium.kill()
        #expect(await waiting?.kind == .closed(code: nil))
        #expect(
          await cdpError { try await page.navigate(to: "about:blank") }?.kind == .closed(code: nil))
      }
    }
  }

  @Test func fieldsAreFilledAndButtonsClicked() async throws {
    let form = LocalPage(
      """
      <label>Name <input id=n value=old></label>
      <select aria-label=Country id=c><option>Germany<option value=fr>France</select>
      <button onclick="document.title = n.value + ' ' + c.value">Save</button>
      """)
    try await withChromium(["/": form]) { browser, address in
      try await browser.withPage { page in
        try await page.navigate(to: address + "/")
        var options = AccessibleText.Options()
        options.includesElementIDs = true
        let text = try await page.accessibleText(options).text
        func number(_ beginning: String) throws -> Int {
          let line = try #require(text.firstRange(of: beginning).map { text[$0.upperBound...] })
          let digits = try #require(line.firstIndex(of: "#").map { line[$0...].dropFirst() })
          return try #require(Int(digits.prefix { $0.isNumber }))
        }
        let timeout = Duration.seconds(120)
        try await page.fill(try number("[textbox \"Name\""), with: "Zoë", timeout: timeout)
        try await page.fill(try number("[combobox \"Country\""), with: "France", timeout: timeout)
        try await page.click(try number("[button \"Save\""), timeout: timeout)
        #expect(try await page.title(timeout: timeout) == "Zoë fr")
        try await page.fill(try number("[textbox \"Name\""), with: "", timeout: timeout)
        #expect(try await page.evaluate("n.value") == "")
        #expect(await cdpError { try await page.click(999_999) } != nil)
      }
    }
  }
}
