package import Coordination
package import Core
import JSON
import NIOHTTP1
package import PodContract
package import ServiceKit
import ServiceLifecycle
import StatusPage

/// Serves a read-only view of a store's locks or semaphores, as an HTML page and as JSON. It reads
/// the store only while it runs.
package struct OperatorView: Service {
  private typealias Snapshot = StoreObserver.Snapshot

  /// The maximum number of holders or waiters shown per key.
  private static let podLimits = (manyKeys: 5, singleKey: 1000)
  /// The maximum number of previous holders shown per key, if there are several keys.
  private static let previousLimit = 3

  /// The page's list of events, to which the webhook adds its admissions.
  package let events: RecentEvents
  private let component: String
  private let replica: String
  private let subject: OperatorPage.Subject
  private let history: PermitHistory?
  private let time: any TimeSource
  private let observer: StoreObserver

  /// - Parameters:
  ///   - identity: Names the page.
  ///   - replica: The name of this webhook Pod.
  ///   - store: Has the keys.
  ///   - backends: The stores whose servers' health is shown.
  ///   - history: The recent usage of semaphores.
  ///   - time: The store's clock.
  ///   - cluster: Returns the queue and the leader's reports.
  package init(
    _ identity: HookIdentity, replica: String, store: any KeyStore,
    backends: [any CoordinationStore],
    history: PermitHistory? = nil, time: any TimeSource,
    cluster: @escaping @Sendable () -> ClusterSnapshot = { ClusterSnapshot() }
  ) {
    let name = identity.hookName
    component = identity.variant.map { "\(name) \($0)" } ?? name
    self.replica = replica
    subject = store.resource == .lock ? .locks : .semaphores
    self.history = history
    self.time = time
    events = RecentEvents()
    observer = StoreObserver(
      StoreReader(store: store, cluster: cluster), stores: backends, events: events, time: time)
  }

  package func run() async throws { try await observer.run() }

  // MARK: - Routes

  /// Adds the page at `/` and the JSON API under `/api/`, unless `access` is `off`.
  package func addRoutes(to routes: inout MonitorRoutes, for access: ViewAccess) {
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
    let text = StatusJSON(now: time.unixSeconds).text(Array(matching.prefix(query.limit)))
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
      holders: snapshot.reports.reduce(0) {
        $0 + $1.record.grantCount - $1.record.grants.count(where: \.isClaim)
      },
      waiting: snapshot.reports.reduce(0) { $0 + $1.waitingCount },
      observed: snapshot.history.observed, keyErrors: snapshot.keyErrors,
      delayedFailovers: snapshot.reports.compactMap(\.delayedFailover))
    return page
  }

  /// - Parameter readAt: When `report` was read, as Unix time in seconds.
  private func pageKey(
    _ report: KeyReport, _ holds: HolderHistory, readAt: Int, isStale: Bool, podLimit: Int
  ) -> OperatorPage.Key {
    func pod(_ holder: Holder?, _ status: OperatorPage.Pod.Status) -> OperatorPage.Pod {
      OperatorPage.Pod(
        name: holder?.displayName ?? "(no name)", status: status, node: holder?.node,
        period: holder.map { min(holds.start(of: $0, on: report.key) ?? $0.since, readAt)...readAt }
      )
    }
    let grants = report.record.grants.sorted {
      ($0.holder?.since ?? 0, $0.holder?.pod ?? "") < ($1.holder?.since ?? 0, $1.holder?.pod ?? "")
    }
    let holders = grants.prefix(podLimit).map { grant in
      var row = pod(grant.holder, grant.isClaim ? .starting : .holding)
      if !isStale { row.timeLeft = grant.timeLeft.map { Int($0.components.seconds) } }
      return row
    }
    let waiters = report.waiters.prefix(podLimit).enumerated().map {
      pod($0.element, .waiting(position: $0.offset + 1))
    }
    let usage = report.record.counts.map {
      OperatorPage.Usage(
        inUse: $0.inFlight, length: $0.length,
        history: history?.values(of: report.key, at: time.now) ?? [],
        stepAge: PermitHistory.stepAge(at: time.now))
    }
    return OperatorPage.Key(
      namespace: report.key.namespace, name: report.key.key, fencingToken: report.fencingToken,
      witness: report.witnessState, state: report.summary, problems: report.problems,
      usage: usage, holders: .init(holders, of: report.record.grantCount),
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
