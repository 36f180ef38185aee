import Coordination
import Logging

extension LockSidecar {
  /// Between two questions of the first in line, who is told besides when the lock becomes free.
  private static let pollInterval = Duration.milliseconds(500)
  /// Between two signs of life of the others, and so about the longest that a lock stays free when all
  /// in front of them leave at once.
  private static let lineInterval = Duration.seconds(1)
  private static let shortestPause = Duration.milliseconds(50)

  /// Waits in line until the lock is free and takes it.
  ///
  /// Only the first are told when it becomes free; the others would each need a connection for that,
  /// and ask now and then.
  func waitForLock(_ holder: inout Holder) async throws -> LockLease {
    var waiter = Waiter(id: configuration.token.publicID)
    while true {
      let answer = try await ask(&waiter, &holder)
      if let lease = answer.lease { return lease }
      if answer.isNearFront { break }
      try await time.sleep(for: answer.pause * Double.random(in: 0.8...1.2))
    }
    return try await Turns.listening(time) { [store, key = configuration.key, waiter] onTurn in
      await store.watchLine(key, waiter, onTurn: onTurn)
    } _: { turns in
      while true {
        let seen = turns.current
        let answer = try await ask(&waiter, &holder)
        if let lease = answer.lease { return lease }
        try await turns.wait(answer.pause, since: seen)
      }
    }
  }

  /// What came of a question: the lock, or how long to wait for the next.
  private struct Answer {
    var lease: LockLease?
    var pause = Duration.zero
    var isNearFront = false
  }

  private func ask(_ waiter: inout Waiter, _ holder: inout Holder) async throws -> Answer {
    holder.since = wallClock()
    let (contender, place) = (holder, waiter)
    let result = try await patience.persist("lock could not be asked for") {
      deadline throws(StoreError) in
      try await self.store.acquire(
        self.configuration.key, as: contender, ttl: self.terms.expiration, waiter: place,
        deadline: deadline)
    }
    switch result {
    case .granted(let lease): return Answer(lease: won(lease, "lock acquired"))
    case .taken(let owner):
      if !owner.isWaiting, owner.record.holder?.podUID == holder.podUID,
        // An answer was lost on its way: the lock has been ours since.
        case .extended(let lease) = try await handOver(owner.record.token, contender)
      {
        return Answer(lease: won(lease, "lock acquired"))
      }
      announce(owner)
      // Servers that were told nothing yet put who comes in their own order: stated at once.
      let isNew = waiter.arrival == nil && owner.place != nil
      waiter.arrival = owner.place?.arrival ?? waiter.arrival
      if isNew { return Answer() }
      let ahead = owner.place?.ahead ?? 0
      guard ahead == 0 else { return Answer(pause: Self.lineInterval, isNearFront: ahead == 1) }
      // Soon after a holder that died has run out, which some stores tell in whole seconds only.
      let rest = max(owner.timeLeft ?? Self.pollInterval, Self.shortestPause)
      return Answer(pause: min(Self.pollInterval, rest), isNearFront: true)
    }
  }

  /// Says what is waited for, when it changes.
  private func announce(_ owner: LockOwnership) {
    let name = owner.record.holder?.displayName ?? "a holder that left no name"
    let ahead = owner.place?.ahead ?? 0
    let reason =
      "waiting for the lock \(configuration.key): "
      + (owner.isWaiting ? "Pod \(name) is the first in line" : "held by Pod \(name)")
      + (ahead > 0 ? ", \(ahead) in front in line" : "")
    guard view.explain(reason) else { return }
    effects.explain(reason)
    logger.notice(
      "waiting for the lock",
      metadata: [owner.isWaiting ? "first" : "holder": "\(name)", "ahead": "\(ahead)"])
  }

  /// Gives the place in line up, so that the next one need not wait until it has run out.
  func leaveLine(deadline: Duration) async {
    guard view.explanation != nil else { return }
    do throws(StoreError) {
      try await store.leaveLine(
        configuration.key, Waiter(id: configuration.token.publicID), deadline: deadline)
    } catch {
      logger.info("place in line could not be given up", metadata: ["reason": "\(error)"])
    }
  }
}
