import LLMProtocols
import Synchronization

/// What one provider's refusals have taught about each of its models.
///
/// An entry expires, so that an upgraded provider stops getting repairs that it no longer needs.
final class LearnedQuirks: Sendable {
  static let lifetime = Duration.seconds(3600)
  /// Clients choose the model names, so their number and length are limited.
  static let maximumModels = 1024
  private static let maximumNameBytes = 512

  private struct Entry {
    var quirks: ProviderQuirks
    let expiry: ContinuousClock.Instant
  }

  private let base: ProviderQuirks
  private let now: @Sendable () -> ContinuousClock.Instant
  private let entries = Mutex<[String?: Entry]>([:])

  /// - Parameters:
  ///   - base: The quirks of a model about which nothing has been learned.
  ///   - now: The clock.
  init(base: ProviderQuirks, now: @escaping @Sendable () -> ContinuousClock.Instant = { .now }) {
    self.base = base
    self.now = now
  }

  func quirks(for model: String?) -> ProviderQuirks {
    guard let entry = entries.withLock({ $0[model] }), entry.expiry > now() else { return base }
    return entry.quirks
  }

  /// Stores the quirks with which a request has succeeded. If the table is full, the entry that
  /// expires first is removed.
  func remember(_ quirks: ProviderQuirks, for model: String?) {
    guard model?.utf8.count ?? 0 <= Self.maximumNameBytes else { return }
    let (quirks, now) = (quirks.lasting, now())
    entries.withLock { entries in
      // An entry keeps its expiry, or each new quirk would prolong the older ones.
      if let entry = entries[model], entry.expiry > now {
        entries[model]?.quirks = quirks
        return
      }
      entries[model] = Entry(quirks: quirks, expiry: now + Self.lifetime)
      if entries.count > Self.maximumModels,
        let oldest = entries.min(by: { $0.value.expiry < $1.value.expiry })
      {
        entries[oldest.key] = nil
      }
    }
  }
}
