import LocalKubelet
import Testing

/// The real executables in Pods as `cluster/` has them, with its flags, variables, files, ports and
/// probes, in `Tests/RenderedPods`.
@Suite struct RenderedPodTests {
  @Test func manifestsSayWhatTheProgramsDo() async throws {
    try await PythonClients.run(
      "test_pods", in: "RenderedPods",
      environment: ["PROGRAMS": HookExecutables.built().directory])
  }
}
