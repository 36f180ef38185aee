extension TokenWindow {
  /// How it stands, after ``forget(now:)``.
  func standing(_ limit: TokenLimit, now: Int64) -> BudgetStanding {
    // What is held counts from now if it is used now.
    let latest = held > 0 ? now / width : parts.last?.number
    return BudgetStanding(
      limit: limit, used: used, held: held, untilRoom: untilRoom(1, limit, now: now),
      untilReset: .milliseconds(latest.map { leaving($0) - now } ?? 0))
  }

  /// The time until so many tokens have room, were nothing held; nil: they never have.
  func untilRoom(_ tokens: Int, _ limit: TokenLimit, now: Int64) -> Duration? {
    if tokens > limit.tokens { return nil }
    var left = used
    for part in parts where left + tokens > limit.tokens {
      left -= part.tokens
      if left + tokens <= limit.tokens { return .milliseconds(leaving(part.number) - now) }
    }
    return .zero
  }
}
