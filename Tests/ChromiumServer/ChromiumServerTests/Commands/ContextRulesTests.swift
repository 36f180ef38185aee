import JSON
import Testing

@testable import ChromiumServer

@Suite struct ContextRulesTests {
  private let view = ContextView(ContextOwnership(main: "OURS"))
  private var rules: CommandRules { rules(isBrowserTarget: true) }

  private func rules(isBrowserTarget: Bool) -> CommandRules {
    CommandRules(
      forwarder: nil, downloads: "/d", sharedDirectory: nil,
      context: ContextRules(view: view, isBrowserTarget: isBrowserTarget))
  }

  private func decision(
    _ method: String, _ parameters: String = "{}", session: String? = nil, id: Int = 1,
    isBrowserTarget: Bool = true
  ) -> String {
    let session = session.map { #","sessionId":"\#($0)""# } ?? ""
    let message = #"{"id":\#(id),"method":"\#(method)","params":\#(parameters)\#(session)}"#
    switch rules(isBrowserTarget: isBrowserTarget).decision(on: Array(message.utf8)) {
    case .forward: return "passes"
    case .endSession: return "ends"
    case .createContext: return "created by the server"
    case .rejectInTarget: return "refused in target"
    case .reject(let refusal): return refusal.reason
    case .rewrite(let bytes):
      let root = try? JSONDocument(parsing: bytes).root
      return (try? root?.field("params")?.rawBytes).map {
        String(decoding: $0, as: UTF8.self)
      } ?? "unreadable"
    }
  }

  @Test func commandsDefaultToTheClientsMainContext() {
    for method in [
      "Browser.grantPermissions", "Browser.resetPermissions", "Storage.getCookies",
      "Storage.clearCookies",
    ] {
      #expect(decision(method) == #"{"browserContextId":"OURS"}"#)
      #expect(decision(method, #"{"browserContextId":"OURS"}"#) == "passes")
      #expect(
        decision(method, #"{"browserContextId":"THEIRS"}"#)
          == "\(method): Failed to find context with id THEIRS")
    }
    #expect(
      decision("Target.createTarget", #"{"url":"about:blank"}"#)
        == #"{"browserContextId":"OURS","url":"about:blank"}"#)
    #expect(
      decision("Browser.setDownloadBehavior", #"{"downloadPath":"/etc"}"#)
        == #"{"browserContextId":"OURS","downloadPath":"/d"}"#)
    // Sent to a page, the command applies to that page's context.
    #expect(decision("Storage.getCookies", session: "S") == "passes")
  }

  @Test func targetsMustBelongToTheClient() {
    view.add(target: "A")
    for method in ["Target.attachToTarget", "Target.closeTarget", "Target.activateTarget"] {
      #expect(decision(method, #"{"targetId":"A","flatten":true}"#) == "passes")
      for session in [nil, "S"] {
        #expect(
          decision(method, #"{"targetId":"B","flatten":true}"#, session: session)
            == "\(method): No target with given id found")
      }
    }
    #expect(decision("Target.getTargetInfo") == "passes")
    #expect(decision("Target.closeTarget") == "Target.closeTarget: targetId is missing")
  }

  @Test func commandsOfNonFlatSessionsFollowTheRulesForPages() {
    view.add(target: "A")
    view.add(browserSession: "B")
    view.addForeign(session: "F")
    func send(_ method: String, to recipient: String = #""sessionId":"S""#) -> String {
      let message = #""message":"{\"id\":1,\"method\":\"\#(method)\"}""#
      return decision("Target.sendMessageToTarget", "{\(recipient),\(message)}")
    }
    #expect(decision("Target.attachToTarget", #"{"targetId":"A"}"#) == "passes")
    #expect(send("Fetch.enable") == "passes")
    #expect(send("Fetch.enable", to: #""targetId":"A""#) == "passes")
    #expect(send("Tracing.start") == "refused in target")
    #expect(send("Fetch.enable", to: #""targetId":"X""#).hasSuffix("No target with given id found"))
    for session in ["B", "F"] {
      let reason = send("Fetch.enable", to: #""sessionId":"\#(session)""#)
      #expect(reason.hasSuffix("No session with given id"))
    }
  }

  @Test func anEmptySessionIDMeansTheBrowser() {
    #expect(decision("Fetch.enable", session: "").hasSuffix("(--isolation context)"))
  }

  @Test func contextsEndWithTheirConnectionOrSession() {
    #expect(decision("Target.createBrowserContext") == "created by the server")
    #expect(
      decision("Target.createBrowserContext", #"{"disposeOnDetach":true}"#)
        == #"{"disposeOnDetach":true}"#)
    #expect(decision("Target.createBrowserContext", session: "S") == #"{"disposeOnDetach":true}"#)
    view.add(context: "MORE")
    #expect(
      decision("Target.disposeBrowserContext", #"{"browserContextId":"MORE"}"#)
        == #"{"browserContextId":"MORE"}"#)
    for id in ["OURS", "THEIRS"] {
      #expect(
        decision("Target.disposeBrowserContext", #"{"browserContextId":"\#(id)"}"#)
          .contains("Failed to find context"))
    }
  }

  @Test func windowsMustBelongToTheClient() {
    #expect(decision("Browser.setWindowBounds", #"{"windowId":3}"#).contains("not found"))
    view.add(window: 3)
    #expect(decision("Browser.setWindowBounds", #"{"windowId":3}"#) == "passes")
  }

  @Test(arguments: [
    "Tracing.start", "Browser.crash", "Browser.getBrowserCommandLine", "Fetch.enable",
    "Network.enable", "SystemInfo.getProcessInfo",
    "Security.setIgnoreCertificateErrors", "No.such",
  ])
  func browserWideCommandsAreRejected(_ method: String) {
    #expect(decision(method).hasSuffix("share one browser (--isolation context)"))
  }

  @Test func commandsForPagesPass() {
    for method in ["Page.enable", "Fetch.enable", "Network.enable", "Runtime.evaluate"] {
      #expect(decision(method, session: "S") == "passes")
    }
    #expect(decision("Tracing.start", session: "S").hasSuffix("(--isolation context)"))
    #expect(decision("Browser.close") == "ends")
  }

  @Test func aSecondBrowserSessionIsNotTreatedAsAPage() {
    #expect(decision("Target.attachToBrowserTarget") == "{}")
    view.add(browserSession: "B")
    #expect(decision("Fetch.enable", session: "B").hasSuffix("(--isolation context)"))
    #expect(decision("Storage.getCookies", session: "B") == #"{"browserContextId":"OURS"}"#)
    #expect(decision("Fetch.enable", session: "S") == "passes")
  }

  /// Whatever ID the client uses, even a repeated one, no other reply is mistaken for the tracked
  /// one.
  @Test func trackedCommandsGetAReservedID() throws {
    for _ in 0..<2 {
      let message = Array(#"{"id":4,"method":"Target.getTargets"}"#.utf8)
      guard case .rewrite(let changed) = rules.decision(on: message) else { throw Unexpected() }
      let id = try #require(try JSONDocument(parsing: changed).root.field("id")?.integer)
      #expect(PendingReplies.reservedIDs.contains(id))
      let answered = try #require(view.replies.take(id))
      #expect(answered.purpose == .targets && answered.client == 4)
      #expect(view.replies.take(id) == nil)
    }
    let own = PendingReplies.reservedIDs.lowerBound
    #expect(decision("Browser.getVersion", id: own).contains("reserved by the server"))
    guard
      case .reject = rules.decision(on: Array(#"{"method":"Target.getTargets"}"#.utf8))
    else { throw Unexpected() }
  }

  @Test func aPageConnectionFollowsThePageRules() {
    #expect(decision("Page.enable", isBrowserTarget: false) == "passes")
    #expect(decision("Fetch.enable", isBrowserTarget: false) == "passes")
    #expect(decision("Storage.getCookies", isBrowserTarget: false) == "passes")
    #expect(
      decision("Target.closeTarget", #"{"targetId":"B"}"#, isBrowserTarget: false)
        .hasSuffix("No target with given id found"))
  }
}
