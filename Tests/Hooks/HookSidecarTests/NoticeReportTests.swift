import Coordination
import Core
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// On Leases, each response stands in for the requests for notices.
@Suite(.timeLimit(.minutes(2))) struct NoticeReportTests {
  private struct Reader: NoticeReader {
    let time: any TimeSource
    /// What each response says.
    let posted = Observed<[Notice.Kind: Bool]>([.overdue: false, .stranded: false, .refused: false])
    let report = Observed<NoticeReport?>(nil)
    let reads = Observed(0)

    var lastReport: NoticeReport? { report.current }

    func receiveResponse() {
      report.update { $0 = NoticeReport(isPosted: posted.current, time: time.now) }
    }

    func isPosted(_ notice: Notice, deadline: Duration) -> Bool {
      reads.update { $0 += 1 }
      receiveResponse()
      return posted.current[notice.kind] == true
    }
  }

  private let fixture = LockSidecarFixture()
  private let status = SidecarStatus()
  private let reader: Reader
  private let detector: FailureDetector

  init() {
    reader = Reader(time: fixture.time)
    detector = FailureDetector(
      configuration: fixture.configuration,
      effects: SidecarEffects(supervisors: fixture.supervisors, notices: reader), status: status,
      time: fixture.time, logger: Logger(label: "test")
    ) { _ in .awaited }
  }

  /// - Parameter responseInterval: The seconds between the responses to other requests.
  private func pass(seconds: Int, responseInterval: Int = 1000) async {
    for second in 0..<seconds {
      await fixture.time.settle()
      if second.isMultiple(of: responseInterval) { reader.receiveResponse() }
      fixture.time.advance(by: .seconds(1))
    }
    await fixture.time.settle()
  }

  @Test(arguments: [(true, 8, 0), (true, 1000, 4), (false, 1000, 0)])
  func onlyAHolderWithoutARecentResponseAsks(
    isHolder: Bool, responseInterval: Int, reads: Int
  ) async throws {
    if isHolder { status.hold(Token("t"), .init()) }
    fixture.supervisors.hasRunningApplication = isHolder
    async let failure = detector.waitForFailure()
    await pass(seconds: 60, responseInterval: responseInterval)
    #expect(reader.reads.current == reads)
    reader.posted.update { $0[.overdue] = true }
    reader.receiveResponse()
    fixture.time.advance(by: .seconds(isHolder ? 5 : 15))
    guard case .overdue = try await failure else { throw UnexpectedStoreResult() }
  }

  /// Nothing has run for 15 seconds, and from then on the notices must be 3 seconds old at most.
  @Test(arguments: [(2, 0), (1000, 6)])
  func anIdleHolderAsksOnceForAllNotices(responseInterval: Int, reads: Int) async throws {
    status.hold(Token("t"), .init())
    fixture.supervisors.hasRunningApplication = false
    async let failure = detector.waitForFailure()
    await pass(seconds: 30, responseInterval: responseInterval)
    #expect(reader.reads.current == reads)
    reader.posted.update { $0[.stranded] = true }
    fixture.time.advance(by: .seconds(3))
    guard case .cannotRun = try await failure else { throw UnexpectedStoreResult() }
  }
}
