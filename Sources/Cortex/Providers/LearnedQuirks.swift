import Core
package import LLMProtocols
import Synchronization

/// What one provider's refusals have taught about each of its models.
///
/// Each user has separate entries. Errors quote what a client sent, such as the name of an unknown
/// field, so one user could otherwise forge a refusal and change the requests of all.
///
/// An entry expires, so that an upgraded provider stops getting repairs that it no longer needs.
package final class LearnedQuirks: Sendable {
  static let lifetime = Duration.seconds(3600)
  /// Clients choose the model names, so their number and length are limited.
  static let maximumEntries = 8192
  private static let maximumNameBytes = 512

  private struct Key: Hashable {
    let model: String?
    let account: String
  }

  private struct Entry {
    var quirks: ProviderQuirks
    let expiry: Duration
  }

  private let base: ProviderQuirks
  private let time: any TimeSource
  private let entries = Mutex<[Key: Entry]>([:])

  /// - Parameters:
  ///   - base: The quirks of a model about which nothing has been learned.
  ///   - time: The clock.
  init(base: ProviderQuirks, time: any TimeSource = SystemTime()) {
    self.base = base
    self.time = time
  }

  /// - Parameters:
  ///   - model: The provider's name for the model.
  ///   - account: See `Caller.account`.
  ///   - facts: What the model catalog says about the model.
  package func quirks(for model: String?, account: String, facts: ModelFacts? = nil)
    -> ProviderQuirks
  {
    let key = Key(model: model, account: account)
    if let entry = entries.withLock({ $0[key] }), entry.expiry > time.now { return entry.quirks }
    var quirks = base
    if let facts { quirks.add(facts) }
    return quirks
  }

  /// Stores the quirks with which a request has succeeded. If the table is full, the entry that
  /// expires first is removed.
  func remember(_ quirks: ProviderQuirks, for model: String?, account: String) {
    guard model?.utf8.count ?? 0 <= Self.maximumNameBytes else { return }
    let key = Key(model: model, account: account)
    let quirks = quirks.lasting
    let now = time.now
    entries.withLock { entries in
      // An entry keeps its expiry, or each new quirk would prolong the older ones.
      if let entry = entries[key], entry.expiry > now {
        entries[key]?.quirks = quirks
        return
      }
      entries[key] = Entry(quirks: quirks, expiry: now + Self.lifetime)
      if entries.count > Self.maximumEntries,
        let oldest = entries.min(by: { $0.value.expiry < $1.value.expiry })
      {
        entries[oldest.key] = nil
      }
    }
  }
}
