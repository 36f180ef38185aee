import Coordination
import CoreMetrics
import Logging

extension LockSidecar {
  /// Gives the lock back, and tries again until that is done or the kubelet would kill.
  ///
  /// Runs after the task that held the lock has ended; a cancelled task could not reach the store,
  /// so this must not be called in one.
  func release() async {
    let status = view.status(at: time.now)
    view.drop()
    metrics.held.record(0)
    let end = time.now + configuration.releaseTime
    await leaveLine(deadline: min(time.now + Patience.storeTime, end))
    while time.now < end, !Task.isCancelled {
      do throws(StoreError) {
        let isReleased = try await releaseOnce(deadline: min(time.now + Patience.storeTime, end))
        if isReleased {
          metrics.released.increment()
          logger.notice("lock released")
        } else if status.isHeld {
          logger.notice("lock was gone before it was released")
        }
        // The note ends with the Pod. If only this container is stopped, as for another image, the
        // application runs on without the lock, and the next sidecar has to stop it.
        if effects.mark?.read() != nil { effects.mark?.write(giveUpAt: time.now) }
        return
      } catch {
        logger.warning("lock could not be released", metadata: ["reason": "\(error)"])
      }
      guard (try? await time.sleep(for: .milliseconds(100))) != nil else { return }
    }
  }

  /// A sidecar that never held the lock gives back the claim, or what the one before it had acquired
  /// anew.
  private func releaseOnce(deadline: Duration) async throws(StoreError) -> Bool {
    if let token = view.token { return try await release(token, deadline: deadline) }
    if try await release(configuration.token, deadline: deadline) { return true }
    let uid = configuration.podUID
    let owner = try await store.inspect(configuration.key, podUID: uid, deadline: deadline).owner
    guard let record = owner?.record, record.holder?.podUID == uid else { return false }
    return try await release(record.token, deadline: deadline)
  }

  private func release(_ token: Token, deadline: Duration) async throws(StoreError) -> Bool {
    let (key, uid) = (configuration.key, configuration.podUID)
    if terms.releaseDelay > .zero {
      let result = try await store.extend(
        key, .init(token: token), as: configuration.holder,
        ttl: min(terms.releaseDelay, terms.expiration), deadline: deadline)
      try await store.forgetOpened(key, podUID: uid, deadline: deadline)
      if case .extended = result { return true }
      return false
    }
    return try await store.release(key, token: token, podUID: uid, deadline: deadline)
  }
}
