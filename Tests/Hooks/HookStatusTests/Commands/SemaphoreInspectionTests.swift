import Coordination
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookStatus
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct SemaphoreInspectionTests {
  private let time = ManualTime()
  private let queue: ScriptedQueue
  private let inspection: SemaphoreInspection
  private let key = Example.key

  init() {
    queue = ScriptedQueue(time: time)
    inspection = SemaphoreInspection(store: queue, time: time)
  }

  private func claim(_ pod: String, uid: String? = nil, isGenerated: Bool = false) async throws
    -> Token
  {
    let holder = Holder(pod: pod, isGeneratedName: isGenerated, podUID: uid, since: 0)
    let permit = try await queue.memory.pop(
      key, length: 100, ahead: nil, as: holder, lifetime: .seconds(120), deadline: .zero)
    let token: Token = try #require(permit)
    return token
  }

  // MARK: - status

  @Test func showsAllThatAreInUse() async throws {
    let other = NamespacedKey(namespace: "demo", key: "a")
    try await queue.settleNow(other, length: 2)
    try await queue.occupy(length: 3)
    let reports = try await inspection.status(.all).reports
    #expect(reports.map(\.key) == [other, key])
    #expect(reports.map(\.counts.inFlight) == [0, 3] && reports.map(\.counts.free) == [2, 0])
    #expect(reports[0].permits == [] && reports[1].permits.count == 3)
  }

  @Test func showsAnUnusedSemaphoreIfNamed() async throws {
    let reports = try await inspection.status(.one(key)).reports
    #expect(reports.count == 1 && reports[0].counts.length == nil && reports[0].permits == [])
    #expect(!queue.calls.contains(.keys) && !queue.calls.contains(.reconcile))
  }

  @Test func oldestHeartbeatComesFirst() async throws {
    try await queue.settleNow(length: 3)
    let first = try await claim("a")
    time.advance(by: .seconds(10))
    let second = try await claim("b")
    let report = try #require(try await inspection.status(.one(key)).reports.first)
    #expect(report.permits.map(\.token) == [first, second])
    #expect(report.permits.map(\.heartbeatAge) == [.seconds(10), .zero])
  }

  // MARK: - release

  @Test(arguments: [nil, "uid"])
  func releasesTheNamedPermitOfAnyHolder(uid: String?) async throws {
    try await queue.settleNow(length: 2)
    let (token, other) = (try await claim("a", uid: uid), try await claim("b", uid: "b"))
    #expect(try await inspection.release(key, token: token)?.token == token)
    #expect(try await queue.inFlight().map(\.token) == [other])
    #expect(try await queue.numbers().free == 1)
    #expect(try await inspection.release(key, token: token) == nil)
    #expect(try await queue.numbers().free == 1)
  }

  @Test func aPermitOfAnotherKeyIsUnknown() async throws {
    try await queue.settleNow(length: 1)
    let token = try await claim("a")
    let other = NamespacedKey(namespace: "demo", key: "other")
    #expect(try await inspection.release(other, token: token) == nil)
    #expect(try await queue.inFlight().count == 1)
    #expect(queue.calls == [.permit])
  }

  /// A claim that is taken over between the read and the release is still the named permit.
  @Test func releasesAClaimThatIsBoundMeanwhile() async throws {
    try await queue.settleNow(length: 1)
    let token = try await claim("a")
    queue.hold(.release)
    async let release = inspection.release(key, token: token)
    await queue.called(.release)
    let holder = Holder(pod: "a", podUID: "uid", since: 0)
    _ = try await queue.memory.heartbeat(key, token: token, as: holder, deadline: .zero)
    queue.unblock()
    let released = try await release
    #expect(released?.token == token)
    #expect(queue.calls == [.permit, .release, .permit, .release])
    #expect(try await queue.numbers().inFlight == 0)
  }

  @Test func releasesOnlyTheNamedPodsPermits() async throws {
    try await queue.settleNow(length: 5)
    let mine = [try await claim("a", uid: "1"), try await claim("a", uid: "2")]
    let others = [try await claim("ab", uid: "3"), try await claim("A", uid: "4")]
    let releases = try await inspection.release(key, pod: "a")
    #expect(Set(releases.map(\.token)) == Set(mine))
    #expect(Set(try await queue.inFlight().map(\.token)) == Set(others))
    #expect(try await inspection.release(key, pod: "a").isEmpty)
  }

  /// A Pod without a name yet is selected by the name that `status` shows.
  @Test func unnamedPodIsSelectedByItsDisplayName() async throws {
    try await queue.settleNow(length: 2)
    let token = try await claim("app-", isGenerated: true)
    #expect(try await inspection.release(key, pod: "app-").isEmpty)
    #expect(try await inspection.release(key, pod: "app-…").map(\.token) == [token])
  }

  // MARK: - Errors

  @Test func unavailableStoreHasAReadableError() async throws {
    for operation in [ScriptedQueue.Operation.keys, .permits] {
      queue.fail(operation)
      let error = await #expect(throws: FatalError.self) {
        try await withRunningStores([queue]) { [inspection, key] in
          _ = try await inspection.status(operation == .keys ? .all : .one(key))
        }
      }
      #expect(error?.message.contains("redis-1:6379: connection refused") == true)
      queue.recover()
    }
  }
}
