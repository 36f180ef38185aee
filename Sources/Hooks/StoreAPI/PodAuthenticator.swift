import Coordination
import Core
import Crypto
import Kubernetes
import PodContract
import Synchronization

/// Finds the Pod that a service account token belongs to, and caches the API server's verdicts.
///
/// Concurrent requests with one token share a TokenReview. Tokens with a verified signature have
/// review slots of their own, and each namespace always gets one. Other tokens are limited in total
/// and per client address. So forged tokens cannot delay a Pod, even if they come from its address.
final class PodAuthenticator: Sendable {
  typealias Review = @Sendable (_ token: String) async throws -> AdmittedPod?

  struct Limits: Sendable {
    var entries = 20_000
    /// The concurrent reviews of tokens with a verified signature, and again of the others.
    var reviews = 16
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
  /// How long a valid token is accepted after its first rejection. The API server also rejects a
  /// token if it fails to read the token's Pod or service account.
  private static let revocationDelay = Duration.seconds(30)
  private static let rejectionLifetime = Duration.seconds(1)

  private typealias Verdict = Result<AdmittedPod?, StoreAPIError>

  /// Whose share of the reviews a token uses.
  private enum Source: Equatable {
    case namespace(String)
    case address(String)

    var isVerified: Bool { if case .namespace = self { true } else { false } }
  }

  private struct Entry {
    /// Nil if the token was rejected.
    let pod: AdmittedPod?
    var freshUntil: Duration
    var usableUntil: Duration
  }

  private struct State {
    var entries: [SHA256.Digest: Entry] = [:]
    var reviews: [SHA256.Digest: (source: Source, task: SharedTask<Verdict>)] = [:]
  }

  private let limits: Limits
  private let time: any TimeSource
  private let namespace: @Sendable (_ token: String) -> String?
  private let review: Review
  private let state = Mutex(State())

  /// - Parameter namespace: Returns a token's namespace if its signature can be verified.
  init(
    limits: Limits = Limits(), time: any TimeSource,
    namespace: @escaping @Sendable (_ token: String) -> String?, review: @escaping Review
  ) {
    self.namespace = namespace
    self.limits = limits
    self.time = time
    self.review = review
  }

  /// - Parameters:
  ///   - address: The client's IP address.
  ///   - beforeReview: Called with the namespace of a token that has a valid signature and needs a
  ///     review.
  func authenticate(
    _ token: String, from address: String, deadline: Duration,
    beforeReview: (_ namespace: String) -> Void
  ) async throws(StoreAPIError) -> AdmittedPod {
    guard (1...Self.maximumTokenBytes).contains(token.utf8.count),
      let pod = try await verdict(token, address, deadline, beforeReview).get()
    else {
      throw StoreAPIError(
        .unauthenticated, "a token for this Service is needed, of a Pod that the hook has admitted")
    }
    return pod
  }

  private func verdict(
    _ token: String, _ address: String, _ deadline: Duration, _ beforeReview: (String) -> Void
  ) async -> Verdict {
    let digest = SHA256.hash(data: Array(token.utf8))
    var knownSource: Source?
    repeat {
      let now = time.now
      let entry = state.withLock { $0.entries[digest] }
      if let entry, now < entry.freshUntil { return .success(entry.pod) }
      let source = knownSource ?? namespace(token).map(Source.namespace) ?? .address(address)
      if knownSource == nil, case .namespace(let name) = source { beforeReview(name) }
      knownSource = source
      let task = startReview(token, digest, source)
      if let entry, now < entry.usableUntil {
        guard case .success(let pod) = await task?.value(within: limits.staleWait, time: time)
        else {
          return .success(entry.pod)
        }
        return .success(pod)
      }
      if let verdict = await task?.value(within: deadline - now, time: time) { return verdict }
      // No slot was free. Cancellation ends the loop.
      if task == nil { try? await time.sleep(for: Duration.milliseconds(50).jittered) }
    } while time.now < deadline && !Task.isCancelled
    return .failure(StoreAPIError(.unavailable, "the token could not be reviewed in time"))
  }

  /// Returns the token's running or new review, or nil if too many are running.
  private func startReview(
    _ token: String, _ digest: SHA256.Digest, _ source: Source
  ) -> SharedTask<Verdict>? {
    state.withLock { state in
      if let running = state.reviews[digest] { return running.task }
      let own = state.reviews.values.count { $0.source == source }
      let hasRoom =
        state.reviews.values.count { $0.source.isVerified == source.isVerified } < limits.reviews
      guard source.isVerified ? hasRoom || own == 0 : hasRoom && own < limits.reviewsPerAddress
      else { return nil }
      let task = SharedTask { await self.runReview(token, digest) }
      state.reviews[digest] = (source, task)
      return task
    }
  }

  private func runReview(_ token: String, _ digest: SHA256.Digest) async -> Verdict {
    defer { state.withLock { $0.reviews[digest] = nil } }
    do {
      let pod = remember(try await review(token), for: digest)
      if pod == nil { try? await time.sleep(for: limits.rejectionDelay) }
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
      if state.entries.count >= limits.entries { makeRoom(in: &state.entries, now: now) }
      state.entries[digest] = Entry(pod: pod, freshUntil: now + fresh, usableUntil: now + usable)
      return pod
    }
  }

  /// Removes rejections and expired entries. If that is not enough, each namespace keeps its newest
  /// entries, so that one that presents many tokens loses only its own.
  private func makeRoom(in entries: inout [SHA256.Digest: Entry], now: Duration) {
    let usable = entries.filter { $0.value.pod != nil && now < $0.value.usableUntil }
    let ranked = Dictionary(grouping: usable, by: { $0.value.pod?.reference.namespace }).values
      .flatMap { $0.sorted { $0.value.usableUntil > $1.value.usableUntil }.enumerated() }
    // Freeing a quarter at once keeps the cost per entry low.
    let kept = ranked.sorted { $0.offset < $1.offset }.prefix(limits.entries * 3 / 4)
    entries = Dictionary(uniqueKeysWithValues: kept.map { ($0.element.key, $0.element.value) })
  }
}
