/// A period in which a store could not be reached, so that no renewal could arrive.
package struct Outage: Sendable {
  let duration: Duration
  /// Zero if the outage has not ended.
  let endedAgo: Duration

  /// Whether this outage may be the reason that a live holder has not renewed.
  ///
  /// Holders renew more than twice per `staleAfter`, so a shorter outage cannot make them
  /// stale. Clients reconnect within two seconds of its end.
  func explainsMissedRenewals(staleAfter: Duration) -> Bool {
    duration >= staleAfter / 4 && endedAgo < max(staleAfter / 8, .seconds(5))
  }
}
