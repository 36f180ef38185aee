import Core
import LLMProtocols
import Synchronization

/// Decides for which models and API keys one provider is tried last, and when to probe it.
///
/// One user's requests prove little, because they may be what makes the provider fail. Their
/// failures count for others only once the gateway's own probe, or another user, has failed too.
///
/// A probe proves little either, because it is small. If clients fail again before one has succeeded,
/// the next probe waits for minutes.
package final class ProviderHealth: Sendable {
  /// How a request has failed.
  enum Failure {
    /// The provider responded with a `ProviderFault`.
    case fault
    /// The provider lacks the model. Any client can make one up, so that is no outage.
    case missingModel
    /// The connection failed, or the client gave up waiting.
    case noResponse
    /// The upstream timeout expired, which is too long to wait for a second time.
    case timeout
  }

  /// A probe that is due.
  struct Probe: Sendable {
    let quota: LoadBalancer.Quota
    let endpoint: Endpoint
    let timeout: Duration
  }

  /// What has happened to one model, API key and kind of endpoint since its last success.
  private struct Entry {
    var failures = 0
    var isUnresponsive = false
    var lacksModel = false
    /// The only user for whom it has failed; `nil` if it has failed for others or for a probe too.
    var account: String?
    var lastRequest: Duration
    var nextProbe: Duration?
    /// How often a probe has restored the route.
    var recoveries = 0
    var probeInterval = Duration.seconds(5)

    /// Entries with a low value are evicted first, so that made-up models displace no real outage.
    var importance: (Int, Duration) {
      ((isUnresponsive ? 2 : 0) + (isAvoided(by: nil) ? 1 : 0), lastRequest)
    }

    func isAvoided(by user: String?) -> Bool {
      failures >= threshold && (account == nil || account == user)
    }
  }

  private struct Key: Hashable {
    let quota: LoadBalancer.Quota
    /// The three generation APIs count as `chat`.
    let endpoint: Endpoint

    init(_ quota: LoadBalancer.Quota, _ endpoint: Endpoint) {
      self.quota = quota
      self.endpoint = endpoint.isConversation ? .chat : endpoint
    }
  }

  /// The failures in a row after which the provider is tried last.
  private static let threshold = 3
  /// The longest time between probes, and how long requests may wait before the first.
  private static let maximumProbeInterval = Duration.seconds(30)
  /// A model is not probed once nobody has requested it for this long.
  private static let idleTime = Duration.seconds(900)
  /// Clients choose the model names, so their number and length are limited.
  private static let maximumEntries = 256
  private static let maximumNameBytes = 512

  private let time: any TimeSource
  private let entries = Mutex<[Key: Entry]>([:])

  private let succeeded = Atomic(false)

  init(time: any TimeSource = SystemTime()) { self.time = time }

  /// Whether the provider has ever responded without a fault.
  package var hasSucceeded: Bool { succeeded.load(ordering: .relaxed) }

  /// The provider's names for the models that keep failing for any user, in order.
  package var failingModels: [String] {
    let since = time.now - Self.idleTime
    let failing = entries.withLock {
      $0.filter {
        $0.value.failures >= Self.threshold && $0.value.lastRequest > since && !$0.value.lacksModel
      }
    }
    return Set(failing.keys.map { $0.quota.model ?? "" }).sorted()
  }

  /// Whether a call should try the route last.
  func avoids(_ quota: LoadBalancer.Quota, for call: ProviderCall) -> Bool {
    entries.withLock { entries in
      var reasons = entries.filter {
        $0.value.isUnresponsive && ($0.value.account ?? call.account) == call.account
      }
      // A provider that does not respond for several models is down for all of them.
      if reasons.count < 2 || reasons.values.reduce(0, { $0 + $1.failures }) < Self.threshold {
        reasons = [:]
      }
      let key = Key(quota, call.endpoint)
      if entries[key]?.isAvoided(by: call.account) == true { reasons[key] = entries[key] }
      for key in reasons.keys { entries[key]?.lastRequest = time.now }
      return !reasons.isEmpty
    }
  }

  /// Records that a call waits for the provider, so that a hang is found before any timeout.
  func recordStart(_ quota: LoadBalancer.Quota, of call: ProviderCall) {
    update(quota, call) { $0.nextProbe = $0.nextProbe ?? time.now + Self.maximumProbeInterval }
  }

  func record(_ failure: Failure, _ quota: LoadBalancer.Quota, of call: ProviderCall) {
    update(quota, call) { entry in
      entry.account = entry.failures == 0 || entry.account == call.account ? call.account : nil
      entry.isUnresponsive = failure == .noResponse || failure == .timeout
      entry.lacksModel = failure == .missingModel
      guard entry.failures < Self.threshold else { return }
      entry.failures += failure == .timeout || entry.recoveries > 0 ? Self.threshold : 1
      if entry.failures >= Self.threshold {
        entry.nextProbe = time.now + .seconds([1, 60, 600][min(entry.recoveries, 2)])
      } else if !entry.isUnresponsive {
        entry.nextProbe = nil
      }
    }
  }

  /// Records a response that shows no fault, and returns whether all users had avoided the route.
  func recordSuccess(_ quota: LoadBalancer.Quota, _ endpoint: Endpoint) -> Bool {
    succeeded.store(true, ordering: .relaxed)
    return entries.withLock { $0.isEmpty ? nil : $0.removeValue(forKey: Key(quota, endpoint)) }?
      .isAvoided(
        by: nil) == true
  }

  /// Returns the probes to send now. Each must end within its timeout.
  func takeDueProbes() -> [Probe] {
    let now = time.now
    return entries.withLock { entries in
      entries.filter {
        $0.value.nextProbe.map { $0 <= now } == true && now - $0.value.lastRequest < Self.idleTime
      }
      .map { key, entry in
        let timeout =
          entry.failures < Self.threshold ? Self.maximumProbeInterval : entry.probeInterval
        entries[key]?.nextProbe = now + timeout
        entries[key]?.probeInterval = min(entry.probeInterval * 2, Self.maximumProbeInterval)
        return Probe(quota: key.quota, endpoint: key.endpoint, timeout: timeout)
      }
    }
  }

  /// Gives the route its traffic back, and returns whether all users had avoided it.
  func recordSuccess(of probe: Probe) -> Bool {
    succeeded.store(true, ordering: .relaxed)
    return entries.withLock { entries in
      let key = Key(probe.quota, probe.endpoint)
      guard let old = entries[key] else { return false }
      entries[key] = Entry(
        lastRequest: old.lastRequest,
        recoveries: old.recoveries + (old.failures < Self.threshold ? 0 : 1))
      return old.isAvoided(by: nil)
    }
  }

  /// Makes all users avoid the route, unless a request has succeeded meanwhile.
  ///
  /// - Returns: Whether that is a change.
  func recordFailure(of probe: Probe, isUnresponsive: Bool) -> Bool {
    entries.withLock { entries in
      let key = Key(probe.quota, probe.endpoint)
      let isChange = entries[key]?.isAvoided(by: nil) == false
      if entries[key]?.nextProbe == nil {
        entries[key]?.nextProbe = time.now + Self.maximumProbeInterval
      }
      entries[key]?.failures = Self.threshold
      entries[key]?.account = nil
      entries[key]?.isUnresponsive = isUnresponsive
      return isChange
    }
  }

  private func update(
    _ quota: LoadBalancer.Quota, _ call: ProviderCall, _ change: (inout Entry) -> Void
  ) {
    guard quota.model?.utf8.count ?? 0 <= Self.maximumNameBytes else { return }
    let now = time.now
    let key = Key(quota, call.endpoint)
    entries.withLock { entries in
      var entry = entries[key] ?? Entry(lastRequest: now)
      entry.lastRequest = now
      change(&entry)
      entries[key] = entry
      if entries.count > Self.maximumEntries,
        let least = entries.min(by: { $0.value.importance < $1.value.importance })
      {
        entries[least.key] = nil
      }
    }
  }
}
