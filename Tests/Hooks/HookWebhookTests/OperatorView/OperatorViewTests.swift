import Coordination
import Core
import HookStatus
import JSON
import NIOHTTP1
import PodContract
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookTestSupport

/// Tests the operator view's routes with in-memory stores.
@Suite(.timeLimit(.minutes(2))) struct OperatorViewTests {
  private let webhookFixture = AdmissionFixture()
  private var time: ManualTime { webhookFixture.time }
  private var store: ScriptedStore { webhookFixture.store }

  /// Runs the view and passes `body` a function that sends it requests.
  private func watch(
    _ viewed: (any KeyStore)? = nil, for access: ViewAccess = .all,
    _ body: (@Sendable (MonitorRequest) async -> MonitorResponse) async throws -> Void
  ) async throws {
    let viewed = viewed ?? Locks(store, time: time)
    let view = OperatorView(
      webhookFixture.identity, replica: "hook-1", store: viewed, backends: [viewed.backend],
      time: time)
    var routes = MonitorRoutes()
    view.addRoutes(to: &routes, for: access)
    let ending = try await ServiceOutcome.of(view) { [routes] group in
      try await body { await routes.respond(to: $0) }
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  private func text(_ response: MonitorResponse) -> String {
    String(decoding: response.body, as: UTF8.self)
  }

  private let page = MonitorRequest(uri: "/")
  private let list = MonitorRequest(uri: "/api/v1/locks")

  @Test func showsTheHolderButNeverItsToken() async throws {
    let token = try await webhookFixture.occupy()
    try await watch { fetch in
      let page = await fetch(page)
      #expect(page.status == .ok && page.headers["content-security-policy"].count == 1)
      #expect(text(page).contains("other-1") && text(page).contains("node-7"))
      let list = await fetch(list)
      #expect(list.headers["x-total-count"] == ["1"])
      let lock = try #require(try JSONValue(parsing: list.body).array?.first)
      #expect(lock["key"] == "demo/k" && lock["holder"]?["pod"] == "other-1")
      for response in [page, list] { #expect(!text(response).contains(token.text)) }
    }
  }

  @Test func keyFilterAndLimitSelectKeys() async throws {
    for name in ["a", "ab", "b"] {
      try await webhookFixture.occupy(NamespacedKey(namespace: "demo", key: name))
    }
    try await watch { fetch in
      for (query, keys) in [
        ("key=demo/a", ["demo/a"]), ("filter=b", ["demo/ab", "demo/b"]),
        ("limit=2", ["demo/a", "demo/ab"]), ("key=demo/free", []),
      ] {
        let response = await fetch(MonitorRequest(uri: "/api/v1/locks?\(query)"))
        let locks = try #require(try JSONValue(parsing: response.body).array)
        #expect(locks.compactMap { $0["key"]?.string } == keys, "\(query)")
      }
    }
    #expect(store.calls.count { $0 == .keys } == 1)
  }

  @Test func invalidRequestListsWhatIsAllowed() async throws {
    try await watch { fetch in
      for (uri, status, allowed) in [
        ("/api/v1/locks?limit=0", 400, "1 to 1000"), ("/api/v2/locks", 404, "/api/v1/locks"),
        ("/api/v1/locks?size=1", 400, "key, filter and limit"),
      ] {
        let response = await fetch(MonitorRequest(uri: uri))
        #expect(response.status.code == status)
        let error = try JSONValue(parsing: response.body)["error"]?.string
        #expect(error?.contains(allowed) == true, "\(uri)")
      }
      #expect(await fetch(MonitorRequest(uri: "/?limit=0")).status == .badRequest)
      #expect(await fetch(MonitorRequest(method: .POST, uri: "/")).status == .methodNotAllowed)
    }
  }

  /// The page shows stale data with a notice. The JSON API returns an error instead.
  @Test func unavailableStoreShowsStaleData() async throws {
    try await webhookFixture.occupy()
    try await watch { fetch in
      #expect(await fetch(list).status == .ok)
      await time.settle()
      store.fail(.keys)
      time.advance(by: .seconds(30))
      let old = await fetch(page)
      #expect(old.status == .ok && text(old).contains("The data is out of date"))
      #expect(text(old).contains("30 s ago") && text(old).contains("other-1"))
      let refused = await fetch(list)
      #expect(refused.status == .serviceUnavailable)
      #expect(text(refused).contains("redis-1:6379: connection refused"))
    }
  }

  @Test func storeThatRefusesWritesIsUnavailable() async throws {
    try await webhookFixture.occupy()
    store.fail(.check)
    try await watch { fetch in
      let page = text(await fetch(page))
      #expect(page.contains("The store is unavailable") && page.contains("other-1"))
    }
  }

  @Test func neverReadStoreIsNotShownAsEmpty() async throws {
    store.fail(.keys)
    try await watch { fetch in
      let page = await fetch(page)
      #expect(page.status == .serviceUnavailable)
      #expect(text(page).contains("The store has not been read yet"))
      #expect(!text(page).contains("No lock is held."))
    }
  }

  @Test func releaseBetweenSnapshotsIsAnEvent() async throws {
    let token = try await webhookFixture.occupy()
    try await watch { fetch in
      #expect(!text(await fetch(page)).contains("class=\"released\""))
      await time.settle()
      store.memory.releaseInBackground(Example.key, token: token, podUID: "other-uid")
      time.advance(by: .seconds(2))
      let next = text(await fetch(page))
      #expect(next.contains("No lock is held.") && next.contains("<b class=\"released\">"))
      // The free lock keeps its timeline.
      #expect(next.contains("<tr class=\"previous\"><th scope=\"row\">other-1</th>"))
    }
  }

  @Test func showsPermitCounts() async throws {
    let queue = ScriptedQueue(time: time)
    let others = try await queue.occupy(length: 3)
    queue.releaseOccupied(others[0], of: 1)
    let viewed = Semaphores(queue, time: time)
    try await watch(viewed) { fetch in
      let page = text(await fetch(page))
      #expect(page.contains("<b>2</b> of 3 permits") && page.contains("\"Time left\">2 min<"))
      let list = await fetch(MonitorRequest(uri: "/api/v1/semaphores"))
      let semaphore = try #require(try JSONValue(parsing: list.body).array?.first)
      #expect(semaphore["inFlight"] == 2 && semaphore["holders"]?.array?.count == 2)
      #expect(await fetch(self.list).status == .notFound)
    }
  }

  /// With `kubectl port-forward`, the connection is local and the Host header is localhost.
  @Test(arguments: [
    (ViewAccess.local, true, "localhost:8081", 200), (.local, true, "[::1]:1", 200),
    (.local, true, "evil.example:8081", 403), (.local, false, "localhost:8081", 403),
    (.all, false, "10.0.0.7:8081", 200), (.off, true, "localhost:8081", 404),
  ])
  func access(_ access: ViewAccess, isLocal: Bool, host: String, status: Int) async throws {
    try await watch(for: access) { fetch in
      for uri in ["/", "/api/v1/locks"] {
        let request = MonitorRequest(uri: uri, headers: ["Host": host], isLocal: isLocal)
        #expect(await fetch(request).status.code == status)
      }
    }
  }
}
