import NIOHTTP1
import Testing

@testable import ChromiumServer

@Suite struct RefusalTests {
  @Test(arguments: [
    (SessionRefusal.full, "queue_full" as String?), (.waitedTooLong, "queue_timeout"),
    (.stopping, "stopping"), (.noBrowser(BrowserFailure("it ended")), "browser"),
    (.cancelled, nil),
  ])
  func whoGetsNoSessionIsCounted(refusal: SessionRefusal, reason: String?) {
    #expect(Refusal(refusal).cause?.rawValue == reason)
  }

  @Test(arguments: [
    (HTTPResponseStatus.unauthorized, "unauthorized" as String?), (.forbidden, "origin"),
    (.notFound, "request"), (.methodNotAllowed, "request"), (.upgradeRequired, "request"),
    (.serviceUnavailable, "browser"), (.internalServerError, nil),
  ])
  func whatIsRefusedOtherwiseIsCountedByStatus(status: HTTPResponseStatus, reason: String?) {
    #expect(Refusal(status, "no").cause?.rawValue == reason)
  }
}
