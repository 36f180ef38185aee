package import Core
import Synchronization

/// Caches credentials, and refreshes them before they expire.
///
/// Concurrent callers share one fetch. While the cached credentials are valid, no caller waits for
/// the refresh, and a failed refresh does not affect them.
package final class CredentialCache<Credentials: ExpiringCredentials>: Sendable {
  /// Fetches fresh credentials. It must time out within seconds.
  package typealias Source = @Sendable () async throws(CredentialError) -> Credentials
  private typealias Outcome = Result<Credentials, CredentialError>

  private struct State {
    var credentials: Credentials?
    var fetching: Task<Outcome, Never>?
    /// The earliest time for the next fetch, in seconds since 1970.
    var nextFetch: Int64 = .min
    var failure: CredentialError?
    /// Why the server rejected the last credentials. A successful fetch clears it.
    var rejection: CredentialError?
    /// The earliest time at which a rejection may trigger another immediate fetch.
    var nextUrgentFetch: Int64 = .min
  }

  /// The refresh starts this many seconds before the expiry.
  static var refreshAhead: Int64 { 300 }
  /// Credentials are not used in their last seconds, because a request takes time.
  private static var margin: Int64 { 15 }
  private static var refetchDelay: Int64 { 5 }

  private let source: Source
  private let clock: any TimeSource
  private let state = Mutex(State())

  package init(clock: any TimeSource, source: @escaping Source) {
    self.source = source
    self.clock = clock
  }

  private enum Action {
    case use(Credentials)
    case wait(Task<Outcome, Never>)
    case fail(CredentialError)
  }

  /// Returns valid credentials, and waits for a fetch only if none are cached.
  package func current() async throws(CredentialError) -> Credentials {
    switch nextAction() {
    case .use(let credentials): return credentials
    case .fail(let error): throw error
    case .wait(let task): return try await task.value.get()
    }
  }

  /// Drops credentials that the server has rejected, unless they have already been replaced.
  ///
  /// The next request fetches new ones immediately. That is rate-limited, in case they fail too.
  ///
  /// - Parameter rejection: The error to report until there are new credentials.
  package func discard(_ credentials: Credentials, reason rejection: CredentialError) {
    let now = Int64(clock.unixSeconds)
    state.withLock { state in
      guard state.credentials == credentials else { return }
      state.credentials = nil
      state.rejection = rejection
      if now >= state.nextUrgentFetch {
        state.nextFetch = .min
        state.nextUrgentFetch = now + Self.refetchDelay
      }
    }
  }

  private func nextAction() -> Action {
    let now = Int64(clock.unixSeconds)
    return state.withLock { state in
      let remaining = state.credentials.map { ($0.expires ?? .max) - now } ?? .min
      if let credentials = state.credentials, remaining > Self.refreshAhead {
        return .use(credentials)
      }
      let isUsable = remaining > Self.margin
      if state.fetching == nil, now >= state.nextFetch { state.fetching = fetch() }
      if isUsable, let credentials = state.credentials { return .use(credentials) }
      if let task = state.fetching { return .wait(task) }
      return .fail(
        state.rejection ?? state.failure ?? CredentialError("the credentials have expired"))
    }
  }

  /// Starts a fetch in an unstructured task, so that cancelling one waiter does not affect the
  /// others. The source's timeouts bound it.
  private func fetch() -> Task<Outcome, Never> {
    Task { [self] in
      let outcome: Outcome
      do throws(CredentialError) {
        outcome = .success(try await source())
      } catch {
        let rejection = state.withLock { $0.rejection }
        outcome = .failure(
          rejection.map {
            CredentialError("\($0); fetching new credentials failed", cause: error)
          }
            ?? error)
      }
      let now = Int64(clock.unixSeconds)
      state.withLock { state in
        state.fetching = nil
        switch outcome {
        case .success(let credentials):
          state.credentials = credentials
          state.failure = nil
          state.rejection = nil
          // Rate-limit fetches even if the new credentials are about to expire.
          state.nextFetch = now + Self.refetchDelay
        case .failure(let error):
          state.failure = error
          state.nextFetch = now + Self.refetchDelay
        }
      }
      return outcome
    }
  }
}

extension CredentialCache where Credentials == AWSCredentials {
  /// Caches the credentials of an AWS source. It is an error if the source is not configured.
  package convenience init(_ source: any AWSCredentialSource, clock: any TimeSource) {
    self.init(clock: clock) { () async throws(CredentialError) in
      guard let credentials = try await source.fetch() else {
        throw CredentialError("\(source.name) has no credentials")
      }
      return credentials
    }
  }
}
