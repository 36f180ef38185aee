import Core
import Synchronization

/// Caches the auth token that etcd issues for a user and password. Concurrent calls share one
/// fetch.
final class EtcdTokenCache: Sendable {
  typealias Fetch = SharedTask<Result<String?, EtcdError>>

  private enum State {
    case none
    case fetching(Fetch)
    /// The token is nil if the cluster has authentication disabled.
    case cached(String?)
  }

  private let state = Mutex(State.none)

  /// Returns the cached token, joins a running fetch, or starts `fetch`.
  func token(
    within timeout: Duration, _ fetch: @escaping @Sendable () async -> Result<String?, EtcdError>
  ) async throws(EtcdError) -> String? {
    let task: Fetch
    let current = state.withLock { state -> State in
      if case .none = state {
        state = .fetching(
          Fetch {
            let result = await fetch()
            self.state.withLock { state in
              if case .success(let token) = result { state = .cached(token) } else { state = .none }
            }
            return result
          })
      }
      return state
    }
    switch current {
    case .cached(let token): return token
    case .fetching(let running): task = running
    case .none: return nil
    }
    guard let result = await task.value(within: timeout) else {
      throw Task.isCancelled
        ? .cancelled
        : EtcdError(.unavailable, "authentication timed out")
    }
    return try result.get()
  }

  /// Drops a token that a member rejected, unless it has already been replaced.
  func discard(_ token: String?) {
    state.withLock { state in
      if case .cached(token) = state { state = .none }
    }
  }
}
