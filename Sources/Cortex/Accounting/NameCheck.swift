import Core
import LLMProtocols
import Logging
import Providers
import ServiceKit
import ServiceLifecycle

/// Warns of users and models in the operator's files that match nothing, whenever one of the files changes.
///
/// Such a name is either new or mistyped, and the limit, price or route of a mistyped one does not apply.
struct NameCheck: Service {
  /// What the warnings depend on, in a form that is cheap to compare.
  private struct Revision: Equatable {
    let files: [RandomID?]
    let catalogSize: Int?
    let upstreams: [String]
    let served: [[ModelPattern]]
  }

  private static let maximumShown = 20

  let keys: KeyRing?
  let prices: ReloadingFile<PriceTable>?
  let catalog: CatalogSource?
  let providers: ProviderSet
  let ledger: any SpendLedger
  let logger: Logger

  func run() async throws {
    await cancelWhenGracefulShutdown {
      var upstreams = revision.upstreams
      var checked: Revision?
      var warned: [String: [String]] = [:]
      repeat {
        let revision = revision
        // The upstreams decide whether the prices file is valid.
        if exchange(&upstreams, with: revision.upstreams) != revision.upstreams { prices?.reload() }
        guard revision != checked else { continue }
        let users = try? await unknownUsers()
        if users != nil { checked = revision }
        for (message, names) in warnings(unknownUsers: users ?? [])
        where warned.updateValue(names, forKey: message) != names && !names.isEmpty {
          let shown = names.prefix(Self.maximumShown).joined(separator: ", ")
          logger.warning("\(message)", metadata: ["names": "\(shown)", "count": "\(names.count)"])
        }
      } while (try? await Task.sleep(for: .milliseconds(500))) != nil
    }
  }

  private var revision: Revision {
    let all = providers.all
    return Revision(
      files: [keys?.current.revision, prices?.value.revision],
      catalogSize: catalog?.catalog?.pricedCount, upstreams: all.map(\.name),
      served: all.map(\.configuration.models))
  }

  /// Returns the names for each message.
  private func warnings(unknownUsers: [String]) -> [String: [String]] {
    let file = keys?.current ?? .empty
    var limits = file.users.values.map(\.limits) + file.patterns.map(\.record.limits)
    limits += file.teams.values.map(\.defaults) + file.keys.values.map(\.limits)
    let allowed = limits.flatMap { $0.models ?? [] }
    let priced = prices?.value.models ?? []
    let upstreams = providers.all.map(\.configuration)
    let served = upstreams.flatMap(\.models)
    let renamed = upstreams.flatMap { Array($0.modelNames.keys) + $0.modelNames.values }
    // Only the catalog knows which models exist.
    let listed = (allowed + priced + served).isEmpty ? nil : catalog?.catalog?.modelNames

    func unknown(_ patterns: [ModelPattern], confirmedBy others: [ModelPattern]) -> [String] {
      Set(patterns).filter { pattern in
        if pattern.text == "*" || renamed.contains(where: pattern.matches) { return false }
        let isServed = upstreams.contains {
          $0.serves(pattern.text) || $0.models.contains { pattern.matches($0.text) }
        }
        guard isServed, let listed else { return !isServed }
        let isListed = listed.contains(pattern.text) || listed.contains(where: pattern.matches)
        return !isListed && !others.contains { pattern.matches($0.text) }
      }.map(\.text).sorted()
    }

    return [
      "Users in the keys file have no key and have made no request; check their spelling":
        unknownUsers,
      "The keys file spells an address in several ways; the stricter limits and the first team apply":
        file.mergedUsers.sorted(),
      "Models in the keys file are unknown; check their spelling": unknown(
        allowed, confirmedBy: priced + served),
      "Models in the prices file are unknown; check their spelling": unknown(
        priced, confirmedBy: served),
      "Models in the upstreams file are unknown; check their spelling": unknown(
        served, confirmedBy: priced),
    ]
  }

  /// Returns the records and patterns that name nobody with a key, or with spend in this month or the last.
  private func unknownUsers() async throws -> [String] {
    guard let file = keys?.current else { return [] }
    var unknown = Set(file.users.keys)
    var patterns = file.patterns.map(\.pattern).filter { $0.text != "*" }
    func remove(_ known: some Collection<String>) {
      unknown.subtract(known)
      patterns.removeAll { known.contains(where: $0.matches) }
    }
    remove(file.owners)
    let month = Period(.month, containing: Int64(SystemTime().unixSeconds))
    for period in [month, month.previousMonth] where !unknown.isEmpty || !patterns.isEmpty {
      let accounts = try await ledger.accounts(in: period, after: "", limit: .max)
      remove(accounts.filter { $0.hasPrefix("user:") }.map(Caller.name(ofAccount:)))
    }
    return (unknown + patterns.map(\.text)).sorted()
  }
}
