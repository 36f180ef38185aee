/// The last renewal of a stored entry, and how long the entry lives after it.
struct Renewal: Sendable, Equatable, Codable {
  var at: Timestamp
  let ttlMilliseconds: Int

  /// - Parameter ttl: Rounded up to whole milliseconds.
  init(ttl: Duration, _ context: ChangeContext) {
    at = Timestamp(context)
    ttlMilliseconds = Int(clamping: (ttl.attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000)
  }

  /// Limited to a thousand years, so that no stored value can make a conversion overflow.
  var ttl: Duration { .milliseconds(min(max(ttlMilliseconds, 0), 31_536_000_000_000)) }

  var expiresAt: Duration { at.observedAt + ttl }
}
