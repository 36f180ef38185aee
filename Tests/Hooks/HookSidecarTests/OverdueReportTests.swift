import Coordination
import Core
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// On Leases, each response stands in for a request for the notice.
@Suite(.timeLimit(.minutes(2))) struct OverdueReportTests {
  private struct Reader: NoticeReader {
    let report = Observed<OverdueReport?>(nil)
    let reads = Observed(0)

    var overdueReport: OverdueReport? { report.current }

    func isPosted(_ notice: Notice, deadline: Duration) -> Bool {
      reads.update { $0 += 1 }
      return false
    }
  }

  /// - Parameter responseInterval: The seconds between the responses to other requests.
  @Test(arguments: [(true, 8, 0), (true, 1000, 4), (false, 1000, 0)])
  func onlyAHolderWithoutARecentResponseAsks(
    isHolder: Bool, responseInterval: Int, reads: Int
  ) async throws {
    let fixture = LockSidecarFixture()
    let time = fixture.time
    let reader = Reader()
    let status = SidecarStatus()
    if isHolder { status.hold(Token("t"), .init()) }
    fixture.supervisors.hasRunningApplication = isHolder
    let detector = FailureDetector(
      configuration: fixture.configuration,
      effects: SidecarEffects(supervisors: fixture.supervisors, notices: reader), status: status,
      time: time, logger: Logger(label: "test")
    ) { _ in .awaited }
    async let failure = detector.waitForFailure()
    for second in 0..<60 {
      await time.settle()
      if second.isMultiple(of: responseInterval) {
        reader.report.update { $0 = OverdueReport(isOverdue: false, time: time.now) }
      }
      time.advance(by: .seconds(1))
    }
    await time.settle()
    #expect(reader.reads.current == reads)
    reader.report.update { $0 = OverdueReport(isOverdue: true, time: time.now) }
    time.advance(by: .seconds(5))
    guard case .overdue = try await failure else { throw UnexpectedStoreResult() }
  }
}
