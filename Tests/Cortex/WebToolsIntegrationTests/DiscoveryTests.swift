import ChromeDevTools
import DevToolsTestSupport
import JSON
import LocalServers
import NIOPosix
import Testing

@testable import WebTools

@Suite struct DiscoveryTests {
  @Test func aRealBrowserIsFoundThroughItsVersionPage() async throws {
    try await withLocalProcesses { processes in
      let browser = try await ChromiumBrowser.start(in: processes)
      try await withBrowser(
        at: BrowserEndpoint("http://127.0.0.1:\(browser.port)/", token: "secret"),
        configuration: testConfiguration, on: MultiThreadedEventLoopGroup.singleton
      ) { found in
        let version = try await found.client.call("Browser.getVersion")
        #expect(version["product"]?.string?.contains("Chrome") == true)
      }
    }
  }
}
