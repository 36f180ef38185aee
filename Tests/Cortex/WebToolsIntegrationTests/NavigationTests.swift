import ChromeDevTools
import DevToolsTestSupport
import JSON
import LocalServers
import TestSupport
import Testing

@testable import WebTools

@Suite(.serialized, SharedChromium()) struct NavigationTests {
  private static let pages: [String: LocalPage] = [
    "/plain": LocalPage("<title>Plain</title><p>text</p>"),
    "/moved": LocalPage(status: 302, headers: ["Location: /moved2"]),
    "/moved2": LocalPage(status: 301, headers: ["Location: /plain#part"]),
    "/script": LocalPage("<script>location = '/plain'</script>"),
    "/missing": LocalPage("<title>Gone</title>no such page", status: 404),
    "/empty": LocalPage(status: 500),
    "/nothing": LocalPage(status: 204),
    "/file": LocalPage(
      "data",
      headers: [
        "Content-Disposition: attachment; filename=\"report.bin\"",
        "Content-Type: application/octet-stream",
      ]),
    "/silent": .silent,
    "/picture": LocalPage("<title>Half</title><p>words</p><img src=/silent>"),
    "/dialogs": LocalPage(
      "<script>alert(1); const a = confirm('?'); const b = prompt('!');"
        + "document.title = `${a} ${b}`; onbeforeunload = e => e.preventDefault()</script>"),
  ]

  @Test func navigationsReportTheirResult() async throws {
    try await withChromium(Self.pages) { browser, address in
      try await browser.withPage { page in
        let plain = try await page.navigate(to: address + "/plain")
        #expect(plain.url == address + "/plain")
        #expect(plain.status == 200)
        #expect(try await page.title(timeout: .seconds(120)) == "Plain")

        let moved = try await page.navigate(to: address + "/moved")
        #expect(moved.url == address + "/plain#part")
        #expect(moved.status == 200)
        // The same document.
        let part = try await page.navigate(to: address + "/plain#other")
        #expect(part.url == address + "/plain#other")
        let back = try #require(try await page.goBack())
        #expect(back.url == address + "/plain#part")

        let script = try await page.navigate(to: address + "/script")
        #expect(script.url == address + "/plain")

        let missing = try await page.navigate(to: address + "/missing")
        #expect(missing.status == 404)
        #expect(try await page.title(timeout: .seconds(120)) == "Gone")
        #expect(try await page.navigate(to: address + "/empty").status == 500)
        #expect(try await page.navigate(to: address + "/nothing").status == 204)

        let file = try await page.navigate(to: address + "/file")
        #expect(file.isDownload)
        #expect(file.url == address + "/file")
        #expect(file.status == 200)

        let blank = try await page.navigate(to: "about:blank")
        #expect(blank.status == nil)
        #expect(blank.url == "about:blank")
      }
    }
  }

  @Test func failedNavigationsThrow() async throws {
    try await withChromium(Self.pages) { browser, address in
      try await browser.withPage { page in
        let port = try FreePort.next()
        let refused = await cdpError {
          try await page.navigate(to: "http://127.0.0.1:\(port)/?token=secret")
        }
        #expect(refused?.kind == .navigationFailed("net::ERR_CONNECTION_REFUSED"))
        #expect(refused?.description.contains("secret") == false)
        let nameless = await cdpError { try await page.navigate(to: "http://no-such.invalid/") }
        #expect(nameless?.kind == .navigationFailed("net::ERR_NAME_NOT_RESOLVED"))
        #expect(await cdpError { try await page.navigate(to: "invalid URL") } != nil)

        let silent = await cdpError {
          try await page.navigate(to: address + "/silent", timeout: .milliseconds(500))
        }
        #expect(silent?.kind == .timedOut)
        // The part that has loaded can be used. On a busy machine, the timeout may come before it.
        var timeout = Duration.milliseconds(500)
        repeat {
          timeout *= 2
          let half = await cdpError {
            try await page.navigate(to: address + "/picture", timeout: timeout)
          }
          try #require(half?.kind == .timedOut)
        } while (try? await page.title()) != "Half"
        #expect(try await page.accessibleText().text.contains("words"))
        #expect(try await page.navigate(to: address + "/plain").status == 200)
      }
    }
  }

  @Test func dialogsAreDismissed() async throws {
    try await withChromium(Self.pages) { browser, address in
      try await browser.withPage { page in
        try await page.navigate(to: address + "/dialogs")
        #expect(try await page.title(timeout: .seconds(120)) == "false null")
        #expect(page.dialogCount == 3)
        // A `beforeunload` handler does not prevent navigation.
        try await page.evaluate("document.body.append('x')")
        #expect(try await page.navigate(to: address + "/plain").status == 200)
      }
    }
  }

  @Test func aPageIsIdleWhenItsRequestsAreDone() async throws {
    // An open request covers the pauses between the others, which a busy machine can make longer
    // than the quiet period.
    let hold = Soak.isOn ? "" : "fetch('/silent', {signal: held.signal});"
    let pages: [String: LocalPage] = [
      "/late": LocalPage(
        "<p id=p>waiting</p><script>const held = new AbortController(); \(hold)"
          + "setTimeout(async () => { for (let i = 0; i < 5; i++) await fetch('/part?' + i);"
          + "p.textContent = 'done'; held.abort() }, 100)</script>"),
      "/polling": LocalPage("<script>fetch('/silent')</script>"),
      "/silent": .silent,
    ]
    try await withChromium(pages) { browser, address in
      try await browser.withPage { page in
        try await page.navigate(to: address + "/late")
        #expect(try await page.waitForNetworkIdle(limit: .seconds(60)))
        #expect(try await page.accessibleText().text == "done")
        try await page.navigate(to: address + "/polling")
        #expect(try await !page.waitForNetworkIdle(limit: .seconds(1)))
        #expect(try await page.waitForNetworkIdle(requests: 1, limit: .seconds(60)))
      }
    }
  }
}
