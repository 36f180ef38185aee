import Coordination
import Core
import FoundationEssentials
import Kubernetes
import Synchronization

/// The ``SidecarCredentials`` that a sidecar has received. A file keeps them for its successor, which
/// may start while the webhook is down.
final class CredentialCache: Sendable {
  /// What a request to the API server needs. `time` is in Unix milliseconds.
  typealias DirectRequest = (lease: HolderLease, token: String, time: Int)

  private struct Saved: StoreMessage, Equatable {
    static let maximumBytes = 32 << 10
    static let maximumValues = 32

    var token: String?
    var lease: HolderLease?
    /// How many milliseconds the webhook's time of day is ahead of this node's.
    var clockOffset = 0
  }

  private struct State {
    var saved: Saved
    var isTokenRejected = false
    var lastRenewal = 0
  }

  /// The Unix milliseconds that a Lease can store.
  private static let validTimes = 0...253_402_300_799_000

  /// How many seconds the time of each attempt skips, after the one before it was too early.
  private static let leaps = [1, 8, 64, 512, 4096, 32_768]

  private let path: String?
  private let time: any TimeSource
  private let state: Mutex<State>

  /// - Parameter path: In a volume that the Pod's other containers cannot read.
  init(path: String?, time: any TimeSource) {
    self.path = path
    self.time = time
    let bytes = path.flatMap { FileManager.default.contents(atPath: $0) }
    let saved = bytes.flatMap { try? Saved(decoding: Array($0)) }
    state = Mutex(State(saved: saved ?? Saved()))
  }

  /// The token for the store API, or nil to use the Pod's own.
  var token: String? { state.withLock { $0.isTokenRejected ? nil : $0.saved.token } }
  var canRenew: Bool { state.withLock { $0.saved.lease != nil } }

  /// Switches to the other token, because either may be the one that still works.
  func recordRejection() { state.withLock { $0.isTokenRejected.toggle() } }

  func update(with credentials: SidecarCredentials) {
    state.withLock { state in
      let old = state.saved
      if let token = credentials.token {
        state.saved.token = token
        state.isTokenRejected = false
      }
      if let lease = credentials.lease, let now = credentials.time, Self.validTimes.contains(now) {
        state.saved.lease = lease
        state.lastRenewal = now
        let offset = now - time.unixMilliseconds
        if abs(offset - old.clockOffset) > 500 { state.saved.clockOffset = offset }
      }
      guard state.saved != old, let path else { return }
      // Without the file, only a restarted sidecar has to ask the webhook again.
      try? Data(state.saved.encoded()).write(to: URL(filePath: path), options: .atomic)
    }
  }

  /// Sends a renewal or a release to the API server, again with later times while it is too early.
  ///
  /// The Lease's time comes from the replica that wrote last. Its clock may be ahead, and its response
  /// may have been lost.
  func sendDirectly<Value>(_ send: (DirectRequest) async throws -> Value) async throws -> Value {
    var leaps = Self.leaps[...]
    while true {
      guard let request = nextRenewal() else {
        throw KubernetesError(.forbidden, "the webhook has issued no token")
      }
      do {
        return try await send(request)
      } catch let error as KubernetesError {
        guard HolderLease.isTooEarly(error), let seconds = leaps.popFirst() else { throw error }
        state.withLock { $0.lastRenewal += seconds * 1000 }
      }
    }
  }

  /// What the next direct renewal needs. Its time is later than that of all earlier renewals, even if
  /// this node's clock is behind or is set back.
  func nextRenewal() -> DirectRequest? {
    state.withLock { state in
      guard let lease = state.saved.lease, let token = state.saved.token else { return nil }
      let now = time.unixMilliseconds + state.saved.clockOffset
      state.lastRenewal = max(now, state.lastRenewal + 100)
      return (lease, token, state.lastRenewal)
    }
  }
}
