import JSON
import TestSupport
import Testing

@testable import ChromiumServer

@Suite struct CommandRulesTests {
  private func rules(allowsAnyNetwork: Bool = false, shared: String? = nil) -> CommandRules {
    var forwarder: CommandRules.PortForwarder?
    if !allowsAnyNetwork { forwarder = { $0.port + 1 } }
    return CommandRules(
      forwarder: forwarder, downloads: "/data/b/downloads",
      sharedDirectory: shared.map { SharedDirectory(path: $0) })
  }

  private func reason(_ message: String, _ rules: CommandRules? = nil) -> String? {
    let decision = (rules ?? self.rules()).decision(on: Array(message.utf8))
    if case .reject(let refusal) = decision { return refusal.reason }
    return nil
  }

  private func change(_ message: String, _ rules: CommandRules? = nil) -> String? {
    let decision = (rules ?? self.rules()).decision(on: Array(message.utf8))
    if case .rewrite(let bytes) = decision { return String(decoding: bytes, as: UTF8.self) }
    return nil
  }

  private func command(_ method: String, _ parameters: String = "{}") -> String {
    #"{"id":7,"method":"\#(method)","params":\#(parameters),"sessionId":"S"}"#
  }

  @Test(arguments: [
    ("Page.enable", "{}"), ("Runtime.evaluate", #"{"expression":"location = 'file:///etc'"}"#),
    ("Target.createBrowserContext", #"{"disposeOnDetach":true}"#),
    ("Page.navigate", #"{"url":"https://example.org/?file:///"}"#),
    ("Page.navigate", #"{"url":"about:blank"}"#), ("Page.navigate", #"{"url":"about:blank#a"}"#),
    ("Page.navigate", #"{"url":"data:text/html,a"}"#), ("Page.navigate", #"{"url":"/a/b"}"#),
    ("Page.navigate", #"{"url":"view-source:http://example.org"}"#), ("Page.navigate", "{}"),
    ("Target.createTarget", #"{"url":""}"#),
    ("Target.sendMessageToTarget", #"{"message":"{\"id\":1,\"method\":\"Page.enable\"}"}"#),
  ])
  func ordinaryCommandsAreForwarded(_ method: String, _ parameters: String) {
    #expect(reason(command(method, parameters)) == nil)
  }

  @Test(arguments: [
    "file:///etc/passwd", "FILE:///etc/passwd", " \\u0001file:///", "f\\nil\\te:///etc/passwd",
    "view-source:file:///etc", "view-source:view-source:file:///", "chrome://version",
    "chrome-untrusted://x", "devtools://devtools/bundled/inspector.html", "about:version",
    "about:gpu?blank", "about:", "filesystem:file:///temporary", "chrome-extension://a/b",
    "fi\\u006ce:///etc", "ftp://example.org", "externalfile:a",
  ])
  func nonWebURLsAreRejected(_ url: String) {
    for method in ["Page.navigate", "Target.createTarget", "Fetch.continueRequest"] {
      let reason = reason(command(method, #"{"url":"\#(url)"}"#))
      #expect(reason?.hasSuffix(": URLs are not allowed") == true)
    }
  }

  @Test func nestedViewSourceIsRejected() {
    let url = String(repeating: "view-source:", count: 80_000) + "http://a"
    #expect(
      reason(command("Page.navigate", #"{"url":"\#(url)"}"#))?.contains("URLs are not allowed")
        == true)
  }

  @Test(arguments: ["PWA.launchFilesInApp", "Extensions.loadUnpacked", "Tethering.bind"])
  func commandsThatAccessTheHostAreRejected(_ method: String) {
    #expect(reason(command(method)) == "\(method): not allowed on this server")
  }

  @Test(arguments: [
    ("http://proxy.example:3128", "http://127.0.0.1:3129"),
    ("proxy.example", "http://127.0.0.1:81"),
    ("SOCKS5://[2606:2800::1]", "socks5://127.0.0.1:1081"),
  ])
  func aContextProxyIsReplacedByALocalPort(_ server: String, _ local: String) {
    let message = command("Target.createBrowserContext", #"{"pr\u006fxyServer":"\#(server)"}"#)
    let expected = #"{"proxyBypassList":"<-loopback>","pr\u006fxyServer":"\#(local)"}"#
    #expect(change(message) == command("Target.createBrowserContext", expected))
    #expect(change(message, rules(allowsAnyNetwork: true)) == nil)
  }

  @Test(arguments: [
    "", "direct://", "http://a:1,direct://", "a,b", "http=a:1", "a:1;b:2", "a b", "https://a:1",
    "socks4://a:1", "quic://a:1", "http://me:secret@a:1", "http://a/proxy.pac",
  ])
  func otherProxiesAreRejectedUnlessPrivateNetworksAreAllowed(_ server: String) {
    let message = command("Target.createBrowserContext", #"{"proxyServer":"\#(server)"}"#)
    #expect(reason(message)?.contains("proxyServer must be one http://HOST:PORT") == true)
    #expect(reason(message, rules(allowsAnyNetwork: true)) == nil)
  }

  @Test(arguments: [#""127.0.0.1""#, #""<-loopback>,*""#, "7"])
  func proxyBypassRulesAreRejected(_ list: String) {
    let parameters = #"{"proxyServer":"a:1","proxyBypassList":\#(list)}"#
    let message = command("Target.createBrowserContext", parameters)
    #expect(reason(message)?.contains("proxyBypassList must be empty") == true)
  }

  @Test func nestedCommandsAreChecked() throws {
    var message = command("Page.navigate", #"{"url":"file:///"}"#)
    for depth in 0..<6 {
      var writer = JSONWriter()
      writer.object { writer in
        writer.field("id", depth)
        writer.field("method", "Target.sendMessageToTarget")
        writer.object("params") { $0.field("message", message) }
      }
      message = writer.string
      switch rules().decision(on: Array(message.utf8)) {
      case .rejectInTarget(let changed):
        #expect(!String(decoding: changed, as: UTF8.self).contains("file:"))
      default: throw Unexpected()
      }
    }
    for method in ["Target.setRemoteLocations", "Target.exposeDevToolsProtocol"] {
      #expect(reason(command(method)) == "\(method): not allowed on this server")
    }
  }

  /// Two parsers could pick different values of a duplicate key.
  @Test(arguments: [
    #"{"id":1,"method":"Page.enable","method":"Page.navigate"}"#,
    #"{"id":1,"method":"Page.navigate","params":{"url":"about:blank","url":"file:///"}}"#,
    #"{"id":1,"method":"Page.navigate","params":{},"params":{"url":"file:///"}}"#,
    #"{"id":1,"id":2,"method":"Page.enable"}"#,
    #"{"id":1,"method":"Page.navigate","params":{"url":"file:///"}} // "#,
    #"{"id":1,/**/"method":"Page.enable"}"#, "[]", "", "{", #"{"method":1}"#, "\u{0}",
  ])
  func ambiguousJSONIsRejected(_ message: String) {
    #expect(reason(message)?.hasPrefix("Message must be a valid JSON object") == true)
  }

  @Test(arguments: [
    #"{"id":1,"\u006dethod":"Page.navigate","params":{"url":"file:///"}}"#,
    #"{"id":1,"method":"Page.\u006eavigate","params":{"url":"file:///"}}"#,
    " \n" + #"{"params":{"url":"file:///"},"method":"Page.navigate","id":1}"#,
    "\u{feff}" + #"{"id":1,"method":"Page.navigate","params":{"url":"file:///"}}"#,
  ])
  func otherSpellingsOfACommandAreChecked(_ message: String) {
    #expect(reason(message) != nil)
  }

  @Test func theReplyNamesTheCommand() throws {
    let message = command("Target.exposeDevToolsProtocol")
    guard case .reject(let refusal) = rules().decision(on: Array(message.utf8)) else {
      throw Unexpected()
    }
    #expect(
      refusal.reply == #"{"id":7,"error":{"code":-32000,"message":"#
        + #""Target.exposeDevToolsProtocol: not allowed on this server"},"sessionId":"S"}"#)
    #expect(
      CommandError(code: -32700, reason: "a\"b").reply
        == #"{"error":{"code":-32700,"message":"a\"b"}}"#)
  }

  @Test func theClientEndsItsSessionAndNotTheBrowser() throws {
    guard case .endSession(let reply) = rules().decision(on: Array(command("Browser.close").utf8))
    else { throw Unexpected() }
    #expect(reply == #"{"id":7,"result":{},"sessionId":"S"}"#)
  }

  @Test func downloadsAreRedirectedToTheSessionDirectory() throws {
    for method in ["Browser.setDownloadBehavior", "Page.setDownloadBehavior"] {
      for path in ["/etc", "relative", "/shared", "/shared-not/a", ""] {
        let changed = try #require(
          change(command(method, #"{"behavior":"allow","downloadPath":"\#(path)"}"#)))
        #expect(
          changed
            == command(
              method, #"{"behavior":"allow","downloadPath":"/data/b/downloads"}"#))
      }
      #expect(change(command(method, #"{"behavior":"deny"}"#)) == nil)
      let shared = rules(shared: "/shared")
      for path in ["/shared", "/shared/a/b"] {
        #expect(change(command(method, #"{"downloadPath":"\#(path)"}"#), shared) == nil)
      }
      for path in ["/shared/../etc", "/sharedx", "/shared/a\\u0000", "/"] {
        #expect(change(command(method, #"{"downloadPath":"\#(path)"}"#), shared) != nil)
      }
    }
  }

  @Test func pagesCannotAccessHostFiles() {
    let shared = rules(shared: "/shared")
    for (method, form) in [
      ("DOM.setFileInputFiles", #"{"files":[%],"nodeId":1}"#),
      ("Input.dispatchDragEvent", #"{"type":"drop","data":{"items":[],"files":[%]}}"#),
    ] {
      let parts = form.split(separator: "%", maxSplits: 1)
      func message(_ files: String) -> String { command(method, "\(parts[0])\(files)\(parts[1])") }
      #expect(reason(message("")) == nil)
      #expect(reason(message(#""/etc/passwd""#))?.contains("may not access files") == true)
      #expect(reason(message(#""/shared/a""#)) != nil)
      #expect(reason(message(#""/shared/a""#), shared) == nil)
      #expect(reason(message(#""/shared/a","/etc/passwd""#), shared) != nil)
      #expect(reason(message(#""/shared/../etc/passwd""#), shared) != nil)
      #expect(reason(message("1"), shared) != nil)
    }
  }

  @Test func nestedCommandsAreRewritten() throws {
    let inner = #"{"id":1,"method":"Page.setDownloadBehavior","params":{"downloadPath":"/etc"}}"#
    var writer = JSONWriter()
    writer.string(inner)
    let message = command("Target.sendMessageToTarget", #"{"message":\#(writer.string)}"#)
    let changed = try #require(change(message))
    let text = try #require(
      try JSONDocument(parsing: Array(changed.utf8)).root.field("params", "message")?.string)
    #expect(
      text
        == #"{"id":1,"method":"Page.setDownloadBehavior","params":{"downloadPath":"/data/b/downloads"}}"#
    )
  }

  @Test func randomInputNeverCrashes() {
    let seed = UInt64.random(in: 0 ... .max)
    print("seed: \(seed)")
    var random = SeededRandom(seed: seed)
    let pieces = [
      "{", "}", "\"", "method", "params", ":", ",", "Page.navigate", "url", "\\u00", "[", "]", "1",
      "message", "Target.sendMessageToTarget", " ", "\u{e9}",
    ]
    let rules = rules()
    for _ in 0..<5_000 {
      let text = (0..<12).map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
      _ = rules.decision(on: Array(text.utf8))
    }
  }
}

struct Unexpected: Error {}
