import Coordination
import Core
import JSON
import NIOHTTP1
import PodContract
import ServiceKit
import ServiceLifecycle
import StatusPage

/// Serves a read-only view of a store's locks or semaphores, as an HTML page and as JSON.
struct OperatorView<Report: KeyReport>: OperatorViewService {
  private typealias Snapshot = StoreObserver<Report>.Snapshot

  /// The maximum number of holders or waiters shown per key.
  private static var podLimits: (manyKeys: Int, singleKey: Int) { (5, 1000) }
  /// The maximum number of previous holders shown per key, if there are several keys.
  private static var previousLimit: Int { 3 }

  let events: RecentEvents
  private let component: String
  private let replica: String
  private let subject: OperatorPage.Subject
  private let permitLifetime: Duration
  private let history: PermitHistory?
  private let time: any TimeSource
  private let observer: StoreObserver<Report>

  /// - Parameters:
  ///   - stores: The stores whose servers' health is shown.
  ///   - permitLifetime: How long a permit lasts after a heartbeat.
  init(
    _ identity: HookIdentity, replica: String, _ subject: OperatorPage.Subject,
    _ reader: StoreReader<Report>, stores: [any CoordinationStore],
    permitLifetime: Duration = .zero, history: PermitHistory? = nil, time: any TimeSource
  ) {
    let name = identity.hookName
    component = identity.variant.map { "\(name) \($0)" } ?? name
    self.replica = replica
    self.subject = subject
    self.permitLifetime = permitLifetime
    self.history = history
    self.time = time
    events = RecentEvents()
    observer = StoreObserver(
      reader, stores: stores, permitLifetime: permitLifetime, events: events, time: time)
  }

  func run() async throws { try await observer.run() }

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
    async let health = observer.health()
    var page = page(of: await observer.current(), query)
    page.health = await health
    return PageLayout.response(
      page.html(), status: page.contents == nil ? .serviceUnavailable : .ok)
  }

  /// The JSON of `status --output json`. Programs act on it, so stale data is an error.
  private func jsonResponse(_ query: ViewQuery) async -> MonitorResponse {
    let snapshot = await observer.current()
    if let reason = snapshot.staleReason(at: time.now) {
      return Self.jsonError(reason, .serviceUnavailable)
    }
    let matching = snapshot.reports(matching: query)
    let text = Report.json(Array(matching.prefix(query.limit)), now: time.unixSeconds)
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
    var page = OperatorPage(
      component: component, subject: subject, replica: replica, now: time.unixSeconds, query: query,
      error: snapshot.staleReason(at: time.now), events: events.all)
    guard let readAt = snapshot.time?.unix else { return page }
    let matching = snapshot.reports(matching: query)
    let windowStart = page.now - query.window.seconds
    let previous = snapshot.history.previous.mapValues { $0.filter { $0.lastSeen >= windowStart } }
    // The store does not list a free lock, but its previous holders are still of interest.
    let freeKeys = Set(previous.keys).subtracting(snapshot.reports.lazy.map(\.key))
      .filter { previous[$0]?.isEmpty == false && query.matches($0.description) }
      .sorted { $0.description < $1.description }
    let isSingle = matching.count + freeKeys.count == 1
    let podLimit = isSingle ? Self.podLimits.singleKey : Self.podLimits.manyKeys
    var keys = matching.prefix(query.limit).map {
      (
        $0.key,
        pageKey(
          $0, snapshot.history, readAt: readAt, isStale: page.error != nil, podLimit: podLimit)
      )
    }
    // In a partial read, a missing key may still be held.
    if snapshot.reports.count == snapshot.total {
      keys += freeKeys.prefix(query.limit - keys.count).map {
        ($0, OperatorPage.Key(namespace: $0.namespace, name: $0.key, holders: .init()))
      }
    }
    page.contents = OperatorPage.Contents(
      age: max(page.now - readAt, 0),
      keys: keys.map { name, key in
        var key = key
        key.previous = Self.pods(previous[name] ?? [], limit: isSingle ? .max : Self.previousLimit)
        return key
      },
      matching: matching.count, total: snapshot.total,
      holders: snapshot.reports.reduce(0) { $0 + $1.holderCount },
      waiting: snapshot.reports.reduce(0) { $0 + $1.waitingCount },
      observed: snapshot.history.observed, keyErrors: snapshot.keyErrors,
      delayedFailovers: snapshot.reports.compactMap { ($0 as? LockReport)?.delayedFailover })
    return page
  }

  /// - Parameter readAt: When `report` was read, as Unix time in seconds.
  private func pageKey(
    _ report: Report, _ holds: HolderHistory, readAt: Int, isStale: Bool, podLimit: Int
  ) -> OperatorPage.Key {
    func pod(_ holder: Holder?, _ status: OperatorPage.Pod.Status) -> OperatorPage.Pod {
      OperatorPage.Pod(
        name: holder?.displayName ?? "(no name)", status: status, node: holder?.node,
        period: holder.map { min(holds.start(of: $0, on: report.key) ?? $0.since, readAt)...readAt }
      )
    }
    let holdings = report.holdings(permitLifetime: permitLifetime).sorted {
      ($0.holder?.since ?? 0, $0.holder?.pod ?? "") < ($1.holder?.since ?? 0, $1.holder?.pod ?? "")
    }
    let holders = holdings.prefix(podLimit).map { holder, timeLeft in
      var row = pod(holder, holder != nil && holder?.podUID == nil ? .starting : .holding)
      if !isStale { row.timeLeft = timeLeft.map { Int($0.components.seconds) } }
      return row
    }
    let waiters = report.waiters.prefix(podLimit).enumerated().map {
      pod($0.element, .waiting(position: $0.offset + 1))
    }
    return OperatorPage.Key(
      namespace: report.key.namespace, name: report.key.key, fencingToken: report.fencingToken,
      witness: report.witnessState,
      usage: report.usage(history, at: time.now), holders: .init(holders, of: report.holderCount),
      waiting: .init(waiters, of: report.waitingCount))
  }

  /// The last `limit` of the previous holders.
  private static func pods(_ holds: [HolderHistory.Hold], limit: Int) -> OperatorPage.Pods {
    let pods = holds.suffix(limit).map {
      OperatorPage.Pod(
        name: $0.pod, status: .ended($0.ending), node: $0.node, period: $0.start...$0.lastSeen)
    }
    return OperatorPage.Pods(pods, of: holds.count)
  }
}
