import LocalKubelet
import Testing

/// What documents tell people to type, in `Tests/Documents`.
@Suite struct DocumentTests {
  @Test(arguments: [
    "test_cortex", "test_hooks", "test_install", "test_key_values", "test_readme", "test_sidecars",
  ])
  func commandsDoWhatDocumentsSay(_ module: String) async throws {
    // They name the programs where a build leaves them.
    _ = try HookExecutables.built()
    try await PythonClients.run(module, in: "Documents")
  }
}
