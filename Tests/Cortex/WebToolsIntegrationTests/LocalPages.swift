import ChromeDevTools
import DevToolsTestSupport
import LocalServers
import NIOPosix
import TestSupport
import Testing

@testable import WebTools

/// The response for one path.
struct LocalPage: Sendable {
  var status = 200
  var headers: [String] = []
  var body: String
  /// Whether the server never responds.
  var isSilent = false

  init(_ body: String = "", status: Int = 200, headers: [String] = []) {
    self.body = body
    self.status = status
    self.headers = headers
  }

  static let silent: LocalPage = {
    var page = LocalPage()
    page.isSilent = true
    return page
  }()
}

/// Runs `body` with the address of a server of these pages.
func withLocalPages<Result: Sendable>(
  _ pages: [String: LocalPage],
  _ body: @escaping @Sendable (_ address: String) async throws -> Result
) async throws -> Result {
  try await withScriptedServer { peer in
    let page = pages[try await peer.readRequest().target] ?? LocalPage("none", status: 404)
    if page.isSilent { return try await peer.waitForEnd() }
    let type =
      page.headers.contains { $0.hasPrefix("Content-Type") } ? [] : ["Content-Type: text/html"]
    try await peer.respond(
      .init(
        status: page.status, headers: ["Connection: close"] + type + page.headers, body: page.body))
    try await peer.waitForEnd()
  } _: { port in
    try await body("http://127.0.0.1:\(port)")
  }
}

/// A suite trait that starts one Chromium for all tests of the suite.
struct SharedChromium: SuiteTrait, TestScoping {
  @TaskLocal static var current: ChromiumBrowser?

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @concurrent @Sendable () async throws -> Void
  ) async throws {
    try await withLocalProcesses { processes in
      let chromium = try await ChromiumBrowser.start(in: processes)
      try await Self.$current.withValue(chromium) { try await function() }
    }
  }
}

/// Runs `body` with a new connection to the suite's ``SharedChromium``, and with the address of a
/// server of these pages.
func withChromium<Result: Sendable>(
  _ pages: [String: LocalPage] = [:],
  _ body: @escaping @Sendable (_ browser: Browser, _ address: String) async throws -> Result
) async throws -> Result {
  let chromium = try #require(SharedChromium.current)
  return try await withDeadline(.seconds(240), "the test ends") {
    try await withLocalPages(pages) { address in
      try await withBrowser(
        at: BrowserEndpoint(chromium.webSocketAddress), configuration: testConfiguration,
        on: MultiThreadedEventLoopGroup.singleton
      ) { browser in
        try await body(browser, address)
      }
    }
  }
}
