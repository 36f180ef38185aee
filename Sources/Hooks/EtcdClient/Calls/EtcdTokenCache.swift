import Synchronization

/// The token that stands for user and password, fetched once for all calls that need it.
final class EtcdTokenCache: Sendable {
  typealias Fetch = SharedTask<Result<String?, EtcdError>>

  private enum State {
    case none
    case fetching(Fetch)
    /// Nil: the cluster has authentication switched off.
    case cached(String?)
  }

  private let state = Mutex(State.none)

  /// The token, by `fetch` if none is cached and nobody is fetching it.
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
        : EtcdError(.unavailable, "no token for user and password in time")
    }
    return try result.get()
  }

  /// Forgets a token that a member refused, unless it was replaced meanwhile.
  func discard(_ token: String?) {
    state.withLock { state in
      if case .cached(token) = state { state = .none }
    }
  }

  /// The token if it is cached; the outer nil: it has to be fetched.
  var cached: String?? {
    state.withLock { state in
      if case .cached(let token) = state { .some(token) } else { nil }
    }
  }
}
