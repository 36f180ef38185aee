import Coordination
import Crypto
import Foundation
import StatusPage
import Testing

@testable import HookStatus

@Suite struct PageTests {
  private static let now = 1_795_251_600

  private func page(
    _ subject: OperatorPage.Subject = .locks, _ keys: [OperatorPage.Key] = [], matching: Int? = nil,
    total: Int? = nil, change: (inout OperatorPage) -> Void = { _ in }
  ) -> String {
    var page = OperatorPage(
      component: "exactly-one-pod-hook", subject: subject, replica: "hook-1", now: Self.now)
    page.contents = OperatorPage.Contents(
      age: 4, keys: keys, matching: matching ?? keys.count, total: total ?? keys.count,
      holders: keys.count, waiting: keys.reduce(0) { $0 + $1.waiting.total })
    change(&page)
    return String(decoding: page.html(), as: UTF8.self)
  }

  private func key(
    _ name: String = "writer", pod: String = "writer-0", waiting: [String] = []
  ) -> OperatorPage.Key {
    var holder = OperatorPage.Pod(name: pod)
    (holder.node, holder.timeLeft) = ("node-3", 8)
    holder.period = (Self.now - 7503)...Self.now
    return OperatorPage.Key(
      namespace: "team-a", name: name, fencingToken: 42, holders: .init([holder]),
      waiting: .init(waiting.map { OperatorPage.Pod(name: $0) }))
  }

  @Test func showsHoldersAndWaiters() {
    let html = page(.locks, [key(waiting: ["next-1", "next-2"])])
    for text in [
      "writer-0", "node-3", ">2 h 5 min<", "\"Time left\">8 s<", "fencing token 42", "2 waiting",
      "<title>(2) exactly-one-pod-hook</title>", "2026-11-21 08:59:56 UTC",
      "href=\"?key=team-a%2Fwriter\"", "<th scope=\"col\">Pod</th>",
    ] { #expect(html.contains(text), "\(text)") }
    let places = ["next-1", "next-2"].compactMap { html.range(of: $0)?.lowerBound }
    #expect(places.count == 2 && places == places.sorted())
  }

  /// These values come from Pods and are untrusted.
  @Test func podTextIsEscaped() {
    let evil = "</script><script>alert('1')</script>\" onfocus=\"alert(2)&\0"
    let plain = page(.locks, [key()])
    let html = page(.locks, [key(evil, pod: evil, waiting: [evil])]) { page in
      page.query.filter = evil
      page.error = evil
      page.contents?.keyErrors = [evil]
      page.health.servers = [.init(name: evil, failure: evil)]
      page.events = [.init(kind: .refused(evil), time: 0, pod: evil, key: evil, reason: evil)]
    }
    for mark in ["<script", "</script", "onfocus=\""] {
      #expect(html.ranges(of: mark).count == plain.ranges(of: mark).count, "\(mark)")
    }
    #expect(!html.contains("\0"))
    #expect(html.contains("&lt;/script&gt;&lt;script&gt;alert(&#39;1&#39;)"))
    #expect(html.contains("&quot; onfocus=&quot;alert(2)&amp;\u{FFFD}"))
  }

  @Test func longTextIsTruncated() {
    let html = page(.locks, [key(String(repeating: "k", count: 200_000))])
    #expect(html.utf8.count < 20_000)
    #expect(html.contains("kkk…"))
  }

  @Test func reportsOmittedEntries() {
    let html = page(.locks, [key()], matching: 1200, total: 10_000)
    #expect(html.contains("1,200 locks of 10,000, the first 1 shown."))
    var many = key()
    many.holders.total = 1001
    #expect(page(.semaphores, [many]).contains("1,000 more holding"))
    #expect(page(.locks, [], matching: 0, total: 3).contains("None of 3 locks matches."))
  }

  /// An outage must not look like a free lock.
  @Test func unavailableStoreIsNotShownAsEmpty() {
    #expect(page().contains("No lock is held."))
    let never = page {
      $0.contents = nil
      $0.error = "redis-1 is down"
    }
    #expect(never.contains("The store has not been read yet") && never.contains("redis-1 is down"))
    #expect(!never.contains("No lock is held.") && !never.contains("banner critical"))
    let old = page(.locks, [key()]) { $0.error = "redis-1 is down" }
    #expect(
      old.contains("The data is out of date") && old.contains("4 s ago") && old.contains("writer-0")
    )
  }

  @Test func aDelayedFailoverHasABanner() {
    let html = page { $0.contents?.delayedFailovers = ["team-a/writer: both are silent"] }
    #expect(html.contains("Failover is delayed"))
    #expect(html.contains("team-a/writer: both are silent"))
  }

  @Test func degradedStoreNamesItsFailingServers() {
    let servers: [StoreMember] = [
      .init(name: "redis-0", failure: nil), .init(name: "redis-1", failure: nil),
    ]
    #expect(!page { $0.health.servers = servers }.contains("class=\"banner"))
    let html = page { $0.health.servers = servers + [.init(name: "redis-2", failure: "timeout")] }
    for text in ["The store is degraded", "1 of 3 servers is unavailable", "redis-2: timeout"] {
      #expect(html.contains(text), "\(text)")
    }
  }

  @Test func eventIsOneLineWithDetails() throws {
    let event = OperatorPage.Event(
      kind: .refused("lock is held"), time: Self.now - 7502, pod: "p", key: "a/b",
      reason: "the full message")
    let html = page { $0.events = [event] }
    let end = try #require(html.range(of: "</summary>")).lowerBound
    #expect(html[..<end].contains(">2 h ago<") && html[..<end].contains("lock is held"))
    #expect(!html[..<end].contains("the full message") && html[end...].contains("the full message"))
    #expect(html[end...].contains("2026-11-21 06:54:58 UTC"))
  }

  @Test func barIsSolidOnlyWhereItWasObserved() {
    let now = Self.now
    var writer = HTMLWriter()
    Timeline(window: .hour, now: now, observed: [(now - 900)...now])
      .writeBar((now - 1800)...now, to: &writer)
    let html = String(decoding: writer.bytes, as: UTF8.self)
    #expect(html.contains(#"class="bar pale" d="M500 8H1000V24H500z""#))
    #expect(html.contains(#"class="bar" d="M750 8H1000V24H750z""#))
  }

  @Test func barsAndObservedPeriodsShareTheTimeAxis() {
    let now = Self.now
    let timeline = Timeline(window: .hour, now: now, observed: [(now - 900)...now])
    var writer = HTMLWriter()
    timeline.writeAxis(to: &writer)
    timeline.writeBar((now - 7200)...(now - 1800), to: &writer)
    let html = String(decoding: writer.bytes, as: UTF8.self)
    for text in [">−1h<", ">−30m<", ">now<", "M0 8H500V24H0z", "M750 32V0H1000V32z"] {
      #expect(html.contains(text), "\(text)")
    }
  }

  @Test func permitsInUseAreDrawn() {
    var key = key()
    key.usage = .init(inUse: 2, length: 4, history: [nil, 4, 4, 2], stepAge: 15)
    let html = page(.semaphores, [key]) { $0.query.window = .fiveMinutes }
    #expect(html.contains("<b>2</b> of 4 permits"))
    #expect(html.contains("Peak: 4 permits in use"))
    #expect(html.contains("d=\"M750 32V3H950V32zM950 32V18H1000V32z\""))
  }

  /// A browser runs and applies only what the policy names.
  @Test func thePolicyNamesTheScriptAndTheStyle() throws {
    let html = page()
    for name in ["script", "style"] {
      let start = try #require(html.range(of: "<\(name)>")).upperBound
      let end = try #require(html.range(of: "</\(name)>", range: start..<html.endIndex)).lowerBound
      let digest = SHA256.hash(data: Data(html[start..<end].utf8))
      let hash = Data(digest).base64EncodedString()
      #expect(PageLayout.contentSecurityPolicy.contains("\(name)-src 'sha256-\(hash)'"))
    }
    #expect(!PageLayout.contentSecurityPolicy.contains("unsafe"))
  }

  @Test(arguments: [
    (0, "0 s"), (59, "59 s"), (75, "1 min 15 s"), (600, "10 min"), (3600, "1 h"),
    (7503, "2 h 5 min"), (90_000, "1 d 1 h"), (-3, "0 s"),
  ])
  func times(seconds: Int, text: String) { #expect(HumanFormat.time(seconds) == text) }

  @Test(arguments: [
    (-3, "just now"), (59, "59 s ago"), (60, "1 min ago"), (7502, "2 h ago"), (200_000, "2 d ago"),
  ])
  func ages(seconds: Int, text: String) { #expect(HumanFormat.ago(seconds) == text) }
}
