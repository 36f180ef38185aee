import JSON
import Testing

@testable import ChromeDevTools
@testable import WebTools

@Suite struct PageActivityTests {
  private func activity(_ events: [(String, String)]) throws -> PageActivity {
    var activity = PageActivity(frame: "F")
    for (method, params) in events {
      let text = #"{"method":"\#(method)","sessionId":"S","params":\#(params)}"#
      let message = try CDPMessage(
        parsing: Array(text.utf8), limits: CDPConfiguration().jsonLimits)
      guard case .event(let event) = message else { continue }
      activity.receive(event)
    }
    return activity
  }

  private static let commit = (
    "Page.frameNavigated", #"{"frame":{"id":"F","loaderId":"L","url":"http://a/"}}"#
  )

  private func request(_ id: String, _ loader: String = "L", type: String = "Fetch") -> (
    String, String
  ) {
    (
      "Network.requestWillBeSent",
      #"{"requestId":"\#(id)","loaderId":"\#(loader)","frameId":"F","type":"\#(type)","request":{"url":"http://a/\#(id)"}}"#
    )
  }

  @Test func requestsAreCountedUntilTheyEnd() throws {
    let events = [
      Self.commit, request("1"), request("2"), request("2"), request("3", type: "EventSource"),
      (
        "Network.requestWillBeSent", #"{"requestId":"4","request":{"url":"data:x"},"loaderId":"L"}"#
      ),
    ]
    #expect(try activity(events).requests.keys.sorted() == ["1", "2"])
    let end = ("Network.loadingFailed", #"{"requestId":"1"}"#)
    #expect(try activity(events + [end]).requests.keys.sorted() == ["2"])
    // A document's requests end with it.
    let next = ("Page.frameNavigated", #"{"frame":{"id":"F","loaderId":"M","url":"http://b/"}}"#)
    #expect(try activity(events + [request("5", "M"), next]).requests.keys.sorted() == ["5"])
  }

  @Test func aDocumentThatIsAboutToBeReplacedIsNotReady() throws {
    let load = ("Page.lifecycleEvent", #"{"frameId":"F","loaderId":"L","name":"load"}"#)
    #expect(try !activity([Self.commit]).isReady)
    #expect(try activity([Self.commit, load]).isReady)
    let start = (
      "Page.frameStartedNavigating",
      #"{"frameId":"F","loaderId":"M","navigationType":"differentDocument"}"#
    )
    #expect(try !activity([Self.commit, load, start]).isReady)
    // The navigation was abandoned, for example because it became a download.
    let failed = ("Network.loadingFailed", #"{"requestId":"M"}"#)
    #expect(try activity([Self.commit, load, start, failed]).isReady)
    let stopped = ("Page.frameStoppedLoading", #"{"frameId":"F"}"#)
    #expect(try activity([Self.commit, load, start, stopped]).isReady)
    // Events of other frames are ignored.
    let other = ("Page.frameStartedNavigating", #"{"frameId":"G","loaderId":"M"}"#)
    let child = (
      "Page.frameNavigated",
      #"{"frame":{"id":"G","parentId":"F","loaderId":"N","url":"http://c/"}}"#
    )
    let framed = try activity([Self.commit, load, other, child])
    #expect(framed.isReady)
    #expect(framed.document.url == "http://a/")
  }

  @Test func retainedStateIsBounded() throws {
    var events: [(String, String)] = []
    for number in 0..<200 {
      events.append(
        ("Page.frameNavigated", #"{"frame":{"id":"F","loaderId":"\#(number)","url":"http://a/"}}"#))
      events.append(
        (
          "Network.responseReceived",
          #"{"requestId":"\#(number)","loaderId":"\#(number)","frameId":"F","response":{"status":200}}"#
        ))
    }
    let activity = try activity(events)
    #expect(activity.committed.count <= 16)
    #expect(activity.responses["0"] == nil)
    #expect(activity.responses["199"]?.status == 200)
  }

  @Test func incompleteEventsAreIgnored() throws {
    for method in [
      "Network.requestWillBeSent", "Network.responseReceived", "Network.loadingFinished",
      "Page.frameStartedNavigating", "Page.frameNavigated", "Page.navigatedWithinDocument",
      "Page.lifecycleEvent", "Page.downloadWillBegin",
    ] {
      for params in ["{}", "[]", "1", #"{"frameId":"F"}"#, #"{"frame":{"id":"F"}}"#] {
        let activity = try activity([Self.commit, (method, params)])
        #expect(activity.document.url == "http://a/")
        #expect(activity.requests.isEmpty)
      }
    }
  }
}
