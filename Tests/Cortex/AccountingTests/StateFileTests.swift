import Core
import FoundationEssentials
import JSON
import LLMProtocols
import LocalServers
import Logging
import Synchronization
import TestSupport
import Testing

@testable import Accounting

@Suite final class StateFileTests {
  /// Owners that let an action happen once a rewrite has listed them, as another thread could.
  private final class Interrupted: SavedTable {
    let owners = MemoryOwnershipStore()
    let action = Mutex<(@Sendable () -> Void)?>(nil)

    func takeChanges(_ body: ([JSONValue]) -> Void) { owners.takeChanges(body) }
    func restore(_ fields: [JSONNode]) -> Bool { owners.restore(fields) }

    func forEachRecord(_ body: ([JSONValue]) -> Void) {
      owners.forEachRecord(body)
      action.withLock { $0.take() }?()
    }
  }

  private static let month = Period(.month, containing: Int64(SystemTime().unixSeconds))

  private let folder: String
  private var path: String { "\(folder)/state" }

  init() throws { folder = try TemporaryDirectory.make() }

  deinit { try? FileManager.default.removeItem(atPath: folder) }

  private func open(_ tables: [String: any SavedTable]) throws(StateFile.OpenError) -> StateFile {
    try StateFile(path: path, tables: tables, rewriteThreshold: 0, logger: .silent)
  }

  /// Runs `body` as a gateway would, which then ends without saving again.
  private func run(_ body: (BudgetStores, StateFile) async throws -> Void) async throws {
    let stores = BudgetStores()
    try await body(stores, try open(stores.tables))
  }

  /// Returns the total.
  @discardableResult
  private func charge(_ amount: Int, to account: String, in stores: BudgetStores) async throws
    -> Int
  {
    var reservation = MoneyBudget(id: account, account: account).reservation(
      of: .zero, in: Self.month)
    if amount > 0 {
      reservation.ledgerEntry = LedgerEntry(
        account: account, row: LedgerRow(model: "m\n\"", endUser: "é"),
        time: Int64(SystemTime().unixSeconds))
    }
    return try await stores.money.settle(reservation, used: amount).used
  }

  private func reason() -> String? {
    do {
      _ = try open(BudgetStores().tables)
      return nil
    } catch {
      return error.reason
    }
  }

  @Test(arguments: 0..<5 as Range<UInt64>)
  func whatWasSavedOutlastsAnyOrderOfRewritesAndCrashes(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    var saved = ["user:ada": 0, "user:bob": 0]
    for _ in 0..<4 {
      try await run { stores, file in
        for (account, total) in saved {
          #expect(try await charge(0, to: account, in: stores) == total)
          let rows = try await stores.ledger.spend(of: account, in: Self.month)
          #expect(rows.values.map(\.cost.billionths) == (total > 0 ? [total] : []))
          let found = try await stores.owners.find(["total"], for: account)
          #expect(found.first?.value == (total > 0 ? "\(total)" : nil))
        }
        for _ in 0..<8 {
          let account = Bool.random(using: &random) ? "user:ada" : "user:bob"
          let total = try await charge(.random(in: 1...9, using: &random), to: account, in: stores)
          try await stores.owners.add(
            ["total"], as: .init(owner: account, kind: "k", value: "\(total)", replaces: true))
          saved[account] = total
          if Bool.random(using: &random) { file.save() }
          file.rewriteIfDue()
        }
        file.save()
        try await charge(100, to: "user:ada", in: stores)
      }
      // The crash has cut off a record.
      let bytes = try Data(contentsOf: URL(filePath: path))
      try (bytes + Data(#"["money","ab"#.utf8)).write(to: URL(filePath: path))
    }
  }

  @Test func aChangeThatIsSavedDuringARewriteIsInTheNewFile() throws {
    let claim = Ownership.Claim(owner: "ada", kind: "k", value: String(repeating: "v", count: 99))
    do {
      let table = Interrupted()
      let file = try open(["owner": table])
      table.owners.add(["before"], as: claim)
      file.save()
      table.action.withLock {
        $0 = {
          table.owners.add(["during"], as: claim)
          file.save()
        }
      }
      file.rewriteIfDue()
    }
    let owners = MemoryOwnershipStore()
    _ = try open(["owner": owners])
    #expect(
      owners.find(["before", "during"], for: "ada").map(\.value) == [claim.value, claim.value])
  }

  @Test func restartsDoNotMoveAChargeInTime() async throws {
    let limit = TokenLimit(tokens: 10, interval: .seconds(600))
    func used(after seconds: Int, charging tokens: Int = 0) async throws -> Int {
      let time = ManualTime(.seconds(1 + seconds % 7), unixSeconds: 1_800_000_000 + seconds)
      let store = MemoryTokenBudgetStore(
        configuration: .init(countsFromUnixEpoch: true), time: time)
      let file = try open(["tokens": store])
      defer { file.save() }
      return try await store.settle(
        TokenReservation("ada", limit: limit, estimate: 1), used: tokens
      ).used
    }
    #expect(try await used(after: 0, charging: 7) == 7)
    for seconds in [3, 99, 301, 599] { #expect(try await used(after: seconds) == 7) }
    #expect(try await used(after: 611) == 0)
  }

  @Test func aSecondGatewayCannotUseTheFileEvenAfterARewrite() async throws {
    try await run { stores, file in
      #expect(reason()?.hasPrefix("another gateway is using it") == true)
      try await charge(1, to: "user:ada", in: stores)
      file.save()
      file.rewriteIfDue()
      #expect(reason()?.hasPrefix("another gateway is using it") == true)
      file.save()
    }
    #expect(reason() == nil)
  }

  @Test func aLinkLeadsToTheFileEvenBeforeThatExists() throws {
    try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: "target")
    #expect(reason() == nil)
    #expect(try FileManager.default.destinationOfSymbolicLink(atPath: path) == "target")
    #expect(try !Data(contentsOf: URL(filePath: "\(folder)/target")).isEmpty)
  }

  @Test func aRemovedFileIsWrittenAgain() async throws {
    try await run { stores, file in
      try await charge(3, to: "user:ada", in: stores)
      try FileManager.default.removeItem(atPath: path)
      file.save()
      file.rewriteIfDue()
    }
    try await run { stores, _ in
      let total = try await charge(0, to: "user:ada", in: stores)
      #expect(total == 3)
    }
  }

  @Test(arguments: [
    (#"{"keys": []}"#, "it is not a state file"),
    (#"{"format":"cortex-api state","version":2}\#n"#, "a later cortex-api"),
    (#"{"format":"cortex-api state","version":1}\#n["money",1]\#n"#, "line 2 is damaged"),
  ])
  func aFileThatCannotBeReadWholeIsRefusedAndKept(contents: String, expected: String) throws {
    try Data(contents.utf8).write(to: URL(filePath: path))
    #expect(reason()?.hasPrefix(expected) == true)
    #expect(try Data(contentsOf: URL(filePath: path)) == Data(contents.utf8))
  }
}
