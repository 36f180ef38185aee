import Coordination
import CoreMetrics
import Logging
import ServiceKit

extension PermitSidecar {
  /// Between two questions for a permit while others have them all.
  private static let pollInterval = Duration.seconds(1)

  /// Takes a permit through the same steps as an admission; waits for one if none is free.
  ///
  /// The length that was stated last counts, so that a Pod of an older template does not undo what a
  /// newer one or an operator has stated since.
  ///
  /// - Parameter isRunning: whether the application runs. It may not wait: it stops, as far as the
  ///   fence can do that.
  func win(isRunning: Bool, _ holder: inout Holder) async throws -> Token {
    holder.since = wallClock()
    let token = isRunning ? try await regain(holder) : try await waitForPermit(holder)
    holder.since = wallClock()
    return token
  }

  /// In front of all who wait: this application has never stopped using what it lost.
  private func regain(_ holder: Holder) async throws -> Token {
    var isLost = false
    var countedTo = time.now
    while true {
      let sentAt = time.now
      if isLost { metrics.overLength.increment(by: (sentAt - countedTo).inSeconds) }
      countedTo = sentAt
      let counts = try await patience.persist("semaphore could not be read") {
        deadline throws(StoreError) in
        try await self.store.counts(self.configuration.key, deadline: deadline)
      }
      let answer = try await take(counts, ahead: 0, holder, sentAt: sentAt)
      if let token = answer.token { return token }
      if view.isHeld || !isLost { try lose(answer.counts) }
      isLost = true
      try await time.sleep(for: Self.pollInterval * Double.random(in: 0.8...1.2))
    }
  }

  /// Only the first in line are told when a permit is free, as with locks.
  private func waitForPermit(_ holder: Holder) async throws -> Token {
    var waiter = Waiter(id: configuration.token.publicID)
    while true {
      let answer = try await ask(&waiter, holder)
      if let token = answer.token { return token }
      if answer.ahead <= 1 { break }
      try await time.sleep(for: Self.pollInterval * Double.random(in: 0.8...1.2))
    }
    return try await Turns.listening(time) { [store, key = configuration.key, waiter] onTurn in
      await store.watchLine(key, waiter, onTurn: onTurn)
    } _: { turns in
      while true {
        let seen = turns.current
        if let token = try await ask(&waiter, holder).token { return token }
        try await turns.wait(Self.pollInterval, since: seen)
      }
    }
  }

  /// One question of one who waits in line.
  private func ask(
    _ waiter: inout Waiter, _ holder: Holder
  ) async throws -> (token: Token?, ahead: Int) {
    let (sentAt, known) = (time.now, waiter)
    let (place, counts) = try await patience.persist("semaphore could not be read") {
      deadline throws(StoreError) in
      try await self.store.joinLine(
        self.configuration.key, known, as: holder, deadline: deadline)
    }
    waiter.arrival = place.arrival
    // Not for long: the place in line may be another by then.
    let answer = try await take(
      counts, ahead: place.ahead, holder, sentAt: sentAt, until: time.now + Patience.storeTime)
    if answer.token == nil {
      announce(answer.counts, place)
    } else {
      await leaveLine(deadline: time.now + Patience.storeTime)
    }
    return (answer.token, place.ahead)
  }

  /// Takes a permit if the numbers say that there may be one: else all who wait would take the lock
  /// around the queue in turns, and who runs without a permit would have to wait for it.
  ///
  /// - Parameter limit: until when it is tried while the store does not answer; nil: until it does.
  private func take(
    _ counts: SemaphoreCounts, ahead: Int, _ holder: Holder, sentAt: Duration,
    until limit: Duration? = nil
  ) async throws -> (token: Token?, counts: SemaphoreCounts) {
    let length = counts.length ?? terms.length
    let free = max(counts.queue, length - (counts.inFlight - counts.stale))
    guard free > ahead else { return (nil, counts) }
    let take = try await patience.persist("permit could not be asked for", until: limit) {
      deadline throws(SemaphoreError) in
      try await self.semaphore.take(
        self.configuration.key, length: length, lockTime: self.terms.lockTime,
        as: holder, lifetime: self.store.staleAfter, ahead: ahead, deadline: deadline)
    }
    switch take {
    case .granted(let token):
      won(token, sentAt: sentAt, "permit taken")
      return (token, counts)
    case .exhausted(let now): return (nil, now)
    case nil: return (nil, counts)
    }
  }

  /// Says what is waited for, when it changes.
  private func announce(_ counts: SemaphoreCounts, _ place: Place) {
    let length = counts.length ?? terms.length
    let reason =
      "waiting for a permit of \(configuration.key): \(counts.inFlight) of \(length) in flight"
      + (place.ahead > 0 ? ", \(place.ahead) in front in line" : "")
    guard view.explain(reason) else { return }
    effects.explain(reason)
    logger.notice(
      "waiting for a permit",
      metadata: [
        "inFlight": "\(counts.inFlight)", "length": "\(length)", "ahead": "\(place.ahead)",
      ])
  }

  /// Ends the waiting, so that the next one need not wait until the place has run out.
  func leaveLine(deadline: Duration) async {
    do throws(StoreError) {
      try await store.leaveLine(
        configuration.key, Waiter(id: configuration.token.publicID), deadline: deadline)
    } catch {
      logger.info("place in line could not be given up", metadata: ["reason": "\(error)"])
    }
  }

  /// The permit is gone and there is none for us.
  private func lose(_ counts: SemaphoreCounts) throws {
    view.drop()
    metrics.held.record(0)
    logger.error(
      "permit lost, and none is free",
      metadata: [
        "inFlight": "\(counts.inFlight)", "length": "\(counts.length ?? terms.length)",
      ])
    effects.explain("permit of \(configuration.key) lost, and none is free")
    guard configuration.isFencing else { return }
    effects.mark?.erase()
    // At once: an orderly end would wait for whoever is connected to this process.
    effects.exit(Fence.exitCode)
    throw ExitWithCode(Fence.exitCode)
  }
}
