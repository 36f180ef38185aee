import HookStatus
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookWebhook

@Suite struct ReachabilityCheckTests {
  /// The API server needs about a second for each dry run of such a Job, and its result is not read.
  @Test(arguments: [(1000, true), (KubernetesClient.dryRunLimit, false)])
  func onlyAJobOfReadableSizeIsTried(padding: Int, isTried: Bool) throws {
    let identity = WatchedPods.identity
    let job = ModelJob("a") { $0.otherLabels["padding"] = String(repeating: "x", count: padding) }
    let json = job.json(
      identity, annotations: [identity.guardAnnotation: "true", identity.keyAnnotation: "k"])
    let entry = try #require(
      try QueueEntry(JSONDocument(parsing: json.encoded).root, kind: .job, of: identity))
    var check = ReachabilityCheck()
    var query: KeyView.Query?
    do throws(KeyView.Query) {
      try check.run(with: [entry], KeyView(key: entry.key, resource: .lock, now: .zero))
    } catch {
      query = error
    }
    #expect(query == (isTried ? .reachability(job: entry.reference, version: entry.version) : nil))
    #expect(!check.hasFailed)
  }
}
