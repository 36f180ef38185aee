package import Coordination
package import Core
import PodContract
import PodInjection

/// Acquires locks or semaphore permits in the store for Pods during admission.
///
/// A Pod has no UID at admission, so the webhook acquires a *claim*: a lock or permit that the
/// Pod's sidecar later takes over and binds to the UID. A claim that is never taken over expires.
///
/// Deadlines are on the store's `TimeSource`. Methods throw a ``ClaimError`` if the store cannot
/// decide.
package struct ClaimProvider: Sendable {
  package let hook: Hook
  /// How long a claim lasts if no sidecar takes it over.
  let claimTTL: Duration
  /// Gives each namespace its share of the store, so that a flood of admissions delays only that namespace.
  var share: FairShare?
  /// Dates the messages of refusals.
  let time: any TimeSource

  package init(hook: Hook, claimTTL: Duration, share: FairShare? = nil, time: any TimeSource) {
    self.hook = hook
    self.claimTTL = claimTTL
    self.share = share
    self.time = time
  }

  private var store: any KeyStore { hook.store }

  /// Acquires a claim for `holder`.
  ///
  /// - Parameter isDryRun: Only returns what would happen now.
  func acquire(
    _ annotations: PodAnnotations, for holder: Holder, isDryRun: Bool, deadline: Duration
  ) async throws -> ClaimResult {
    let key = annotations.key
    let length = annotations.length
    return try await inTurn(of: holder.namespace ?? key.namespace, deadline: deadline) {
      if !isDryRun { hook.gauges?.track(key) }
      // Acquiring sets the length, which a Pod that is refused must not do.
      if isDryRun || annotations.policy == .deny && setsLength(annotations) {
        let record = try await store.read(key, .summary, deadline: deadline)
        let isFull = record.usedCount + record.waitingCount >= length
        if isFull, isDryRun || record.length != length {
          return refusal(record, length: length, for: holder)
        }
        if isDryRun {
          return .granted(ClaimResult.placeholder, fencingToken: record.fencingToken.map { $0 + 1 })
        }
      }
      let terms = ClaimTerms(lifetime: claimTTL, expiration: .seconds(annotations.expiration))
      switch try await store.acquire(key, length: length, as: holder, terms, deadline: deadline) {
      case .granted(let token, let fencingToken): return .granted(token, fencingToken: fencingToken)
      case .refused(let record): return refusal(record, length: length, for: holder)
      }
    }
  }

  /// The claims on `key` that no sidecar has taken over, with their holders.
  ///
  /// - Parameter token: Selects one claim.
  func pendingClaims(_ key: NamespacedKey, token: Token? = nil, deadline: Duration) async throws
    -> [Token: Holder]
  {
    try await inTurn(of: key.namespace, deadline: deadline) {
      var claims: [Token: Holder] = [:]
      for grant in try await store.grants(key, token: token, deadline: deadline) where grant.isClaim
      {
        claims[grant.token] = grant.holder
      }
      return claims
    }
  }

  /// Releases a claim, unless a sidecar has taken it over. The store decides that atomically.
  ///
  /// - Returns: False if there was nothing to release.
  func release(_ key: NamespacedKey, token: Token, deadline: Duration) async throws -> Bool {
    try await inTurn(of: key.namespace, deadline: deadline) {
      try await store.release(key, token: token, podUID: nil, deadline: deadline)
    }
  }

  /// Releases a claim without waiting for the store.
  func releaseInBackground(_ key: NamespacedKey, token: Token) {
    store.releaseInBackground(key, token: token, podUID: nil)
  }

  /// The warnings about annotations that differ from those of the key's present Pods. There are none
  /// if the store cannot tell.
  func disagreements(_ annotations: PodAnnotations, deadline: Duration) async -> [String] {
    guard setsLength(annotations) else { return [] }
    let record = try? await inTurn(of: annotations.key.namespace, deadline: deadline) {
      try await store.read(annotations.key, .summary, deadline: deadline)
    }
    guard let record, record.grantCount + record.waitingCount > 0, let length = record.length,
      length != annotations.length
    else { return [] }
    return [
      "length is \(annotations.length), but other Pods use this key with \(length): each new Pod "
        + "changes the limit for all, so give every workload the same length"
    ]
  }

  private func setsLength(_ annotations: PodAnnotations) -> Bool {
    store.resource == .permit && !annotations.isLengthFixed
  }

  private func refusal(_ record: KeyRecord, length: Int, for holder: Holder) -> ClaimResult {
    let message =
      store.resource == .lock
      ? RefusalMessage.lockTaken(record, podOwner: holder.owner, now: time.unixSeconds)
      : RefusalMessage.noPermit(record, length: min(record.length ?? length, length), for: holder)
    let mayHaveClaims =
      record.grantCount > record.grants.count || record.grants.contains(where: \.isClaim)
    return .refused(.nothingFree(of: store.resource), message, mayHaveClaims: mayHaveClaims)
  }

  private func inTurn<Value: Sendable>(
    of namespace: String, deadline: Duration, _ body: () async throws -> Value
  ) async throws -> Value {
    guard let share else { return try await body() }
    return try await share.run(for: namespace, deadline: deadline, body)
  }
}

/// The result of trying to acquire a claim.
enum ClaimResult: Sendable {
  /// The fencing token increases with each acquisition of a lock. Permits have none.
  case granted(Token, fencingToken: UInt64?)
  /// The lock is held or no permit is free. The string is the message for the user.
  /// `mayHaveClaims` is false if the response shows that every holder is a Pod's sidecar.
  case refused(AdmissionOutcome, String, mayHaveClaims: Bool)

  /// The token in responses to dry runs. It is never stored.
  static let placeholder = Token(String(repeating: "0", count: 32))
}

/// An error that prevents an admission decision.
protocol ClaimError: Error, CustomStringConvertible {
  var outcome: AdmissionOutcome { get }
}

extension FairShare.Throttled: ClaimError {
  var outcome: AdmissionOutcome { .throttled }
}

extension StoreError: ClaimError {
  var outcome: AdmissionOutcome {
    if case .namespaceFull = kind { .throttled } else { .storeUnavailable }
  }
}

extension SemaphoreError: ClaimError {
  var outcome: AdmissionOutcome {
    switch self {
    case .store(let error): error.outcome
    case .foreignLock: .misconfigured
    default: .storeUnavailable
    }
  }
}
