import Coordination
import JSON
import NIOHTTP1
import ServiceKit
import ServiceLifecycle

/// The operator view: a status page and JSON API for the locks or semaphores in the store.
protocol OperatorViewService: Service {
  var events: RecentEvents { get }
  func addRoutes(to routes: inout MonitorRoutes, for access: ViewAccess)
}

/// Creates the operator view for a hook's store.
///
/// - Parameter replica: The name of this webhook Pod.
func makeOperatorView(
  of store: HookStore, identity: HookIdentity, replica: String, time: any MonotonicTime
) -> any OperatorViewService {
  switch store {
  case .locks(let locks):
    OperatorView(identity, replica: replica, .locks, .locks(locks), stores: [locks], time: time)
  case .semaphores(let permits, let locks, let history):
    OperatorView(
      identity, replica: replica, .semaphores, .semaphores(permits), stores: [permits, locks],
      permitLifetime: permits.staleAfter, history: history, time: time)
  }
}

/// Serves a read-only view of a store's locks or semaphores, as an HTML page and as JSON.
private struct OperatorView<Report: KeyReport>: OperatorViewService {
  /// The store's contents at the last successful read.
  private struct Snapshot: Sendable {
    /// In display order.
    var reports: [Report] = []
    /// The number of keys in the store, which can exceed the number of reports.
    var total = 0
    /// When the last successful read began; `nil` if there has been none.
    var time: Duration?
    /// Why the last read failed.
    var error: String?
    var servers: [OperatorPage.Server] = []
    var holders: HolderSnapshot?

    /// Why this snapshot is out of date, or `nil` if it is current.
    func staleReason(at now: Duration) -> String? {
      if let error { return error }
      // The first request after a long idle time can time out waiting for the read.
      guard let time, now - time > ThrottledSnapshot<Self>.maximumInterval * 2 else { return nil }
      return "A read is in progress."
    }

    /// The reports that match `query`, ignoring its limit.
    func reports(matching query: ViewQuery) -> [Report] {
      if query.key == nil, query.filter == nil { return reports }
      return reports.filter { query.matches($0.key.description) }
    }
  }

  /// The maximum number of unreadable keys to list.
  private static var errorLimit: Int { 10 }
  /// The timeout for reading the whole store.
  private static var readTimeout: Duration { .seconds(20) }
  /// The maximum number of holders or waiters shown per key.
  private static var podLimits: (manyKeys: Int, singleKey: Int) { (5, 1000) }

  let events: RecentEvents
  private let component: String
  private let replica: String
  private let subject: OperatorPage.Subject
  private let permitLifetime: Duration
  private let history: PermitHistory?
  private let time: any MonotonicTime
  private let snapshots: ThrottledSnapshot<Snapshot>

  /// - Parameters:
  ///   - stores: The stores whose servers' health is shown.
  ///   - permitLifetime: How long a permit lasts after a heartbeat.
  init(
    _ identity: HookIdentity, replica: String, _ subject: OperatorPage.Subject,
    _ reader: StoreReader<Report>, stores: [any CoordinationStore],
    permitLifetime: Duration = .zero, history: PermitHistory? = nil, time: any MonotonicTime
  ) {
    let name = String(identity.executable.dropFirst())
    component = identity.variant.map { "\(name) \($0)" } ?? name
    self.replica = replica
    self.subject = subject
    self.permitLifetime = permitLifetime
    self.history = history
    self.time = time
    let events = RecentEvents()
    self.events = events
    snapshots = ThrottledSnapshot(Snapshot(error: "It has not been read yet."), time: time) {
      last in
      async let servers = Self.servers(of: stores, deadline: time.now + .seconds(1))
      var snapshot = last
      var unreadableKeys: [OperatorPage.Server] = []
      do {
        let start = time.now
        let (result, total) = try await reader.read(start + Self.readTimeout)
        (snapshot.reports, snapshot.total) = (result.reports, total)
        (snapshot.time, snapshot.error) = (start, nil)
        unreadableKeys = result.errors.prefix(Self.errorLimit).map {
          OperatorPage.Server(name: $0.key?.description ?? "", error: "\($0)")
        }
        // In a partial read, a missing key does not prove that it was released.
        snapshot.holders =
          result.reports.count == total
          ? HolderSnapshot(result.reports, permitLifetime: permitLifetime, at: start) : nil
        if let current = snapshot.holders, let previous = last.holders {
          let now = WallClock.now.seconds
          for event in current.releases(since: previous, at: now) { events.add(event) }
        }
      } catch {
        snapshot.error = "\(error)"
      }
      snapshot.servers = await servers + unreadableKeys
      return snapshot
    }
  }

  func run() async throws { try await snapshots.run() }

  /// The health of each server. A server that several stores share is listed once.
  private static func servers(
    of stores: [any CoordinationStore], deadline: Duration
  ) async -> [OperatorPage.Server] {
    var servers: [OperatorPage.Server] = []
    for store in stores {
      for server in await store.members(deadline: deadline) {
        let isListed = servers.contains { $0.name == server.name }
        if !isListed { servers.append(.init(name: server.name, error: server.failure)) }
      }
    }
    return servers
  }

  // MARK: - Routes

  func addRoutes(to routes: inout MonitorRoutes, for access: ViewAccess) {
    if access == .off { return }
    routes.add("/") { request in
      if let refusal = access.refusal(of: request) { return .text(refusal, status: .forbidden) }
      do throws(ViewQuery.ParseError) {
        return await htmlResponse(try ViewQuery(parsing: request.query))
      } catch {
        return .text(error.message, status: .badRequest)
      }
    }
    let path = subject == .locks ? "/api/v1/locks" : "/api/v1/semaphores"
    routes.add(path) { request in
      if let refusal = access.refusal(of: request) { return Self.jsonError(refusal, .forbidden) }
      do throws(ViewQuery.ParseError) {
        return await jsonResponse(try ViewQuery(parsing: request.query))
      } catch {
        return Self.jsonError(error.message, .badRequest)
      }
    }
    routes.add(prefix: "/api/") { _ in Self.jsonError("only \(path) is served here", .notFound) }
  }

  private func htmlResponse(_ query: ViewQuery) async -> MonitorResponse {
    let page = page(of: await snapshots.current(), query)
    return MonitorResponse(
      status: page.contents == nil ? .serviceUnavailable : .ok,
      contentType: "text/html; charset=utf-8", body: page.html(),
      headers: [
        "Content-Security-Policy": OperatorPage.contentSecurityPolicy, "Cache-Control": "no-store",
        "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
      ])
  }

  /// The JSON of `status --output json`. Programs act on it, so stale data is an error.
  private func jsonResponse(_ query: ViewQuery) async -> MonitorResponse {
    let snapshot = await snapshots.current()
    if let reason = snapshot.staleReason(at: time.now) {
      return Self.jsonError(reason, .serviceUnavailable)
    }
    let matching = snapshot.reports(matching: query)
    let text = Report.json(Array(matching.prefix(query.limit)), now: WallClock.now.seconds)
    var response = MonitorResponse.json(Array(text.utf8))
    response.headers.add(name: "Cache-Control", value: "no-store")
    response.headers.add(name: "X-Total-Count", value: String(matching.count))
    return response
  }

  private static func jsonError(_ message: String, _ status: HTTPResponseStatus) -> MonitorResponse
  {
    var writer = JSONWriter()
    writer.object { $0.field("error", message) }
    return .json(writer.bytes, status: status)
  }

  // MARK: - Page model

  private func page(of snapshot: Snapshot, _ query: ViewQuery) -> OperatorPage {
    let (now, wallClock) = (time.now, WallClock.now.seconds)
    var page = OperatorPage(
      component: component, subject: subject, replica: replica, now: wallClock, query: query,
      error: snapshot.staleReason(at: now), servers: snapshot.servers, events: events.all)
    guard let readAt = snapshot.time else { return page }
    let matching = snapshot.reports(matching: query)
    let limit = matching.count == 1 ? Self.podLimits.singleKey : Self.podLimits.manyKeys
    page.contents = OperatorPage.Contents(
      age: Int((now - readAt).components.seconds),
      keys: matching.prefix(query.limit).map {
        pageKey($0, readAt: readAt, now: now, wallClock: wallClock, podLimit: limit)
      },
      matching: matching.count, total: snapshot.total,
      holders: snapshot.reports.reduce(0) { $0 + $1.holderCount },
      waiting: snapshot.reports.reduce(0) { $0 + $1.waitingCount })
    return page
  }

  private func pageKey(
    _ report: Report, readAt: Duration, now: Duration, wallClock: Int, podLimit: Int
  ) -> OperatorPage.Key {
    let leases = report.leases(permitLifetime: permitLifetime)
    let holders = leases.prefix(podLimit).map { holder, timeLeft in
      var pod = Self.pod(holder, wallClock)
      pod.isStarting = holder != nil && holder?.podUID == nil
      pod.leaseLeft = timeLeft.map { Int(max($0 - (now - readAt), .zero).components.seconds) }
      return pod
    }
    return OperatorPage.Key(
      namespace: report.key.namespace, name: report.key.key, fencingToken: report.fencingToken,
      usage: report.usage(history, at: now),
      holders: .init(holders, of: report.holderCount),
      waiting: .init(
        report.waiters.prefix(podLimit).map { Self.pod($0, wallClock) }, of: report.waitingCount))
  }

  private static func pod(_ holder: Holder?, _ now: Int) -> OperatorPage.Pod {
    OperatorPage.Pod(
      name: holder?.displayName ?? "(no name)", node: holder?.node,
      age: holder.map { max(now - $0.since, 0) })
  }
}
