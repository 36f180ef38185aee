import JSON
import PodContract
import Testing

@testable import Coordination
@testable import Kubernetes

/// Opens the Leases in `Tests/Hooks/Samples`. They outlast an upgrade, so change the code and not the
/// samples.
@Suite struct ReleasedLeaseLayoutTests {
  @Test(arguments: StoredSample.commits)
  func locksAreReadAndWrittenAsRecorded(commit: String) throws {
    try expectLeases(with: LockState.self, of: commit)
  }

  @Test(arguments: StoredSample.commits)
  func semaphoresAreReadAndWrittenAsRecorded(commit: String) throws {
    try expectLeases(with: SemaphoreState.self, of: commit)
  }

  /// Expects the recorded key, holders and waiters in each Lease of one kind, and that a write keeps
  /// all of its fields.
  private func expectLeases<State: LeaseState>(with _: State.Type, of commit: String) throws {
    let layout = LeaseLayout<State>(keyPrefix: "")
    let label = LeaseLayout<State>.label
    let annotation = LeaseLayout<State>.stateAnnotation
    // The semaphore's webhook also keeps locks, for its notices and its leader election.
    var samples: [JSONValue] = []
    for name in ["exactly-one-pod-hook", "at-least-semaphore-pod-hook"] {
      samples += try StoredSample.file("\(name)/leases.json", of: commit)["leases"]?.array ?? []
    }
    samples.removeAll { $0["lease"]?["metadata"]?["labels"]?[label]?.string != State.kind }
    try #require(!samples.isEmpty)
    for sample in samples {
      let stored = try #require(sample["lease"])
      let lease = try KubernetesLease(decoding: JSONDocument(parsing: stored.encoded).root)
      let key = try #require(layout.key(of: lease))
      #expect(key.description == sample["key"]?.string)

      let state = try layout.state(of: lease, observer: TimestampObserver { _ in .zero })
      let tokens: [String] = state.renewals.keys.map(\.text)
      #expect(tokens.sorted() == strings(sample["tokens"]).sorted(), "\(key)")
      #expect(state.waiterIDs == strings(sample["waiters"]), "\(key)")

      // A holder's direct write changes the state when that is read.
      if sample["directWrite"]?.string != nil { continue }
      let written = try layout.writing(state, of: key, to: lease)
      let before = try JSONValue(parsing: lease.annotations[annotation] ?? "")
      let after = try JSONValue(parsing: written.annotations[annotation] ?? "")
      #expect(lostFields(of: before, in: after, at: "state") == [], "\(key)")
    }
  }

  private func strings(_ list: JSONValue?) -> [String] { list?.array?.compactMap(\.string) ?? [] }

  /// Returns the paths of the recorded values that `actual` lacks. It may have further fields.
  private func lostFields(of recorded: JSONValue, in actual: JSONValue?, at path: String)
    -> [String]
  {
    if let members = recorded.object?.members {
      return members.flatMap {
        lostFields(of: $0.value, in: actual?[$0.key], at: "\(path).\($0.key)")
      }
    }
    if let items = recorded.array, let found = actual?.array, items.count == found.count {
      return zip(items, found).flatMap { lostFields(of: $0, in: $1, at: "\(path)[]") }
    }
    return recorded == actual ? [] : [path]
  }
}
