import LocalKubelet
import Testing

/// The hooks behind an API server, with the configurations that `cluster/manifests` renders, kubectl,
/// and controllers that make Pods, in `Tests/EndToEnd`. `make e2e` runs the same in any cluster.
@Suite(.serialized) struct EndToEndTests {
  @Test(arguments: [
    "test_pods", "test_workloads", "test_stopped", "test_outages", "test_api_server",
    "test_scripted", "test_elsewhere",
  ])
  func hooksWorkInACluster(_ module: String) async throws {
    try await PythonClients.run(
      module, in: "EndToEnd",
      environment: [
        "HOOK_EXECUTABLES": try HookExecutables.built().directory,
        // A cluster that somebody has in mind for `make e2e` is not meant.
        "END_TO_END_KUBECONFIG": "", "KUBECONFIG": "",
      ])
  }
}
