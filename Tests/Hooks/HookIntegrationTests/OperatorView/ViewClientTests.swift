import LocalKubelet
import Testing

/// The operator's view of the real hooks in a real browser, in `Tests/ViewClients`.
@Suite struct ViewClientTests {
  @Test func theViewWorksInABrowser() async throws {
    try await PythonClients.run(
      "test_view", in: "ViewClients",
      environment: ["HOOKS": HookExecutables.built().directory])
  }
}
