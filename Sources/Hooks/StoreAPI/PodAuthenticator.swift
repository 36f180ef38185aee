import Coordination
import Core
import Crypto
import Synchronization

/// Finds the Pod that a service account token belongs to, and caches the API server's verdicts.
///
/// Concurrent requests with one token share a TokenReview. The number of concurrent reviews is
/// limited in total and per client address, so that invalid tokens can neither flood the API server
/// nor, from one address, lock out other Pods.
final class PodAuthenticator: Sendable {
  typealias Review = @Sendable (_ token: String) async throws -> AdmittedPod?

  struct Limits: Sendable {
    var entries = 20_000
    var reviews = 32
    var reviewsPerAddress = 8
    /// How long a rejected token keeps its review slot. This limits the rate of rejections.
    var rejectionDelay = Duration.milliseconds(250)
    /// How long a request waits for a review if it can fall back to an earlier one.
    var staleWait = Duration.milliseconds(250)
  }

  private static let maximumTokenBytes = 8 << 10
  /// How long a valid token is accepted without another review, before jitter.
  private static let lifetime = Duration.seconds(270)
  /// How long a valid token is accepted while it cannot be reviewed again.
  private static let staleLifetime = Duration.seconds(3600)
  /// How long a valid token is accepted after its first rejection. The API server also rejects a token
  /// if it fails to read the token's Pod or service account.
  private static let revocationDelay = Duration.seconds(30)
  private static let rejectionLifetime = Duration.seconds(1)

  private typealias Verdict = Result<AdmittedPod?, StoreAPIError>

  private struct Entry {
    /// Nil if the token was rejected.
    let pod: AdmittedPod?
    var freshUntil: Duration
    var usableUntil: Duration
  }

  private struct State {
    var entries: [SHA256.Digest: Entry] = [:]
    var reviews: [SHA256.Digest: (address: String, task: SharedTask<Verdict>)] = [:]
  }

  private let limits: Limits
  private let time: any TimeSource
  private let review: Review
  private let state = Mutex(State())

  init(limits: Limits = Limits(), time: any TimeSource, review: @escaping Review) {
    self.limits = limits
    self.time = time
    self.review = review
  }

  /// - Parameter address: The client's IP address.
  func authenticate(
    _ token: String, from address: String, deadline: Duration
  ) async throws(StoreAPIError) -> AdmittedPod {
    guard (1...Self.maximumTokenBytes).contains(token.utf8.count),
      let pod = try await verdict(token, address, deadline).get()
    else {
      throw StoreAPIError(
        .unauthenticated, "a token for this Service is needed, of a Pod that the hook has admitted")
    }
    return pod
  }

  private func verdict(_ token: String, _ address: String, _ deadline: Duration) async -> Verdict {
    let digest = SHA256.hash(data: Array(token.utf8))
    repeat {
      let now = time.now
      let entry = state.withLock { $0.entries[digest] }
      if let entry, now < entry.freshUntil { return .success(entry.pod) }
      let task = startReview(token, digest, address)
      if let entry, now < entry.usableUntil {
        guard case .success(let pod) = await task?.value(within: limits.staleWait) else {
          return .success(entry.pod)
        }
        return .success(pod)
      }
      if let verdict = await task?.value(within: deadline - now) { return verdict }
      // No slot was free. Cancellation ends the loop.
      if task == nil { try? await time.sleep(for: Duration.milliseconds(50).jittered) }
    } while time.now < deadline && !Task.isCancelled
    return .failure(StoreAPIError(.unavailable, "the token could not be reviewed in time"))
  }

  /// Returns the token's running or new review, or nil if too many are running.
  private func startReview(
    _ token: String, _ digest: SHA256.Digest, _ address: String
  ) -> SharedTask<Verdict>? {
    state.withLock { state in
      if let running = state.reviews[digest] { return running.task }
      guard state.reviews.count < limits.reviews,
        state.reviews.values.count(where: { $0.address == address }) < limits.reviewsPerAddress
      else { return nil }
      let task = SharedTask { await self.runReview(token, digest) }
      state.reviews[digest] = (address, task)
      return task
    }
  }

  private func runReview(_ token: String, _ digest: SHA256.Digest) async -> Verdict {
    defer { state.withLock { $0.reviews[digest] = nil } }
    do {
      let pod = remember(try await review(token), for: digest)
      if pod == nil { try? await Task.sleep(for: limits.rejectionDelay) }
      return .success(pod)
    } catch {
      return .failure(StoreAPIError(.unavailable, "the token could not be reviewed: \(error)"))
    }
  }

  /// Caches the result of a review, and returns the Pod that the token now stands for.
  private func remember(_ pod: AdmittedPod?, for digest: SHA256.Digest) -> AdmittedPod? {
    let now = time.now
    let fresh = pod == nil ? Self.rejectionLifetime : Self.lifetime.jittered
    let usable = pod == nil ? Self.rejectionLifetime : Self.staleLifetime
    return state.withLock { state in
      if pod == nil, var valid = state.entries[digest], valid.pod != nil, now < valid.usableUntil {
        valid.usableUntil = min(valid.usableUntil, now + Self.revocationDelay)
        valid.freshUntil = now + Self.rejectionLifetime
        state.entries[digest] = valid
        return valid.pod
      }
      if state.entries.count >= limits.entries {
        // Rejections go first. Evicting a quarter at once keeps the cost per entry low.
        let byExpiry = state.entries.sorted { $0.value.usableUntil < $1.value.usableUntil }
        for (key, _) in byExpiry.prefix(limits.entries / 4 + 1) { state.entries[key] = nil }
      }
      state.entries[digest] = Entry(pod: pod, freshUntil: now + fresh, usableUntil: now + usable)
      return pod
    }
  }
}
