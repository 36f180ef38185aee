import Testing

/// The real executable with real browsers and the clients that people use: Playwright, and those that
/// speak the protocol by themselves, in `Tests/ChromiumClients`.
@Suite(.serialized) struct ChromiumClientTests {
  @Test(arguments: [
    "test_playwright", "test_protocol", "test_discovery", "test_limits", "test_leaks",
    "test_isolation", "test_networks", "test_hostile",
  ])
  func browsersAreSharedSafely(_ module: String) async throws {
    try await PythonClients.run(
      module, in: "ChromiumClients",
      executable: ("CHROMIUM_SERVER", "chrome-devtools-protocol-server"), within: .seconds(900))
  }
}
