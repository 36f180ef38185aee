import NIOHTTP1
import Testing

@testable import ChromiumServer

@Suite struct RequestErrorTests {
  @Test(arguments: [
    (SessionError.full, "queue_full" as String?), (.queueTimeout, "queue_timeout"),
    (.stopping, "stopping"), (.noBrowser(BrowserError("it ended")), "browser"),
    (.cancelled, nil),
  ])
  func sessionErrorsHaveAMetricReason(refusal: SessionError, reason: String?) {
    #expect(RequestError(refusal).cause?.rawValue == reason)
  }

  @Test(arguments: [
    (HTTPResponseStatus.unauthorized, "unauthorized" as String?), (.forbidden, "origin"),
    (.notFound, "request"), (.methodNotAllowed, "request"), (.upgradeRequired, "request"),
    (.serviceUnavailable, "browser"), (.internalServerError, nil),
  ])
  func otherErrorsAreCountedByStatus(status: HTTPResponseStatus, reason: String?) {
    #expect(RequestError(status, "no").cause?.rawValue == reason)
  }
}
