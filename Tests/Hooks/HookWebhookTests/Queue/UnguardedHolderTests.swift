import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite("Queue: Pods that should have the key")
struct UnguardedHolderTests {
  private func cluster(limit: Int?, unguarded: Int) throws -> ModelCluster {
    let cluster = try ModelCluster(limit: limit)
    let database = WorkloadReference("StatefulSet/db", in: ModelCluster.key.namespace)
    cluster.unguardedHolders.counts = [database: unguarded]
    return cluster
  }

  @Test(arguments: [nil, 2])
  func jobsStaySuspendedInTheirOrderUntilThosePodsAreGone(limit: Int?) async throws {
    let cluster = try cluster(limit: limit, unguarded: limit ?? 1)
    cluster.submit("first")
    try await cluster.run(seconds: 1)
    cluster.submit("second")
    try await cluster.run(seconds: 5)
    #expect(cluster.jobs.map(\.resumptions) == [0, 0])
    #expect(cluster.reasons(of: "first") == ["WaitingForUnguardedPods"])
    cluster.unguardedHolders.counts =
      limit == nil ? [:] : cluster.unguardedHolders.counts.mapValues { $0 - 1 }
    try await cluster.expect(["first", "second"], within: 60)
  }

  @Test func eachOfThosePodsUsesOnePermit() async throws {
    let cluster = try cluster(limit: 3, unguarded: 1)
    for name in ["a", "b", "c"] { cluster.submit(ModelJob(name) { $0.seconds = 60 }) }
    try await cluster.run(seconds: 10)
    #expect(cluster.starts.sorted() == ["a", "b"])
  }

  /// An adoption ends the old Pod only once its placeholder has the key.
  @Test func waitingJobsKeepNoPlaceAheadOfTheirSuccessor() async throws {
    let cluster = try cluster(limit: nil, unguarded: 1)
    cluster.submit("job")
    try await cluster.run(seconds: 3)
    cluster.deploy("placeholder")
    try await cluster.expect(["placeholder"], within: 10)
  }
}
