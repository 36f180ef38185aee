import Testing

/// The real executable between a scripted provider and the clients that people use, OpenAI's and
/// Anthropic's own SDKs, and those that no one wants, in `Tests/CortexClients`.
@Suite(.serialized) struct CortexClientTests {
  @Test(arguments: [
    "test_provider", "test_openai", "test_endpoints", "test_passing", "test_errors",
    "test_hostile", "test_cancellation", "test_anthropic", "test_resume", "test_limits",
    "test_process", "test_breaker", "test_upstreams", "test_realtime", "test_chat", "test_bodies",
    "test_proxy", "test_repeating", "test_silence", "test_detours",
    "test_agent", "test_agent_services", "test_agent_store", "test_agent_safety",
  ])
  func clientsFindWhatTheyExpect(_ module: String) async throws {
    try await PythonClients.run(
      module, in: "CortexClients", executable: ("CORTEX_API", "cortex-api"))
  }

  /// What the tests say of clients and provider holds without a gateway in between.
  @Test(arguments: ["test_openai", "test_endpoints", "test_passing", "test_cancellation"])
  func clientsAndProviderUnderstandEachOther(_ module: String) async throws {
    try await PythonClients.run(
      module, in: "CortexClients", environment: ["CORTEX_DIRECT": "1"])
  }
}
