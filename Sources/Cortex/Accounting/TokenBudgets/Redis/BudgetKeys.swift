import LLMProtocols
import Synchronization

/// The Redis keys of one budget. All keys of an account share a hash tag, so that one script can
/// write them on a cluster.
final class BudgetKeys: Sendable {
  /// The scripts' first KEYS:
  /// - `used`: A hash of tokens by bucket number, with their sum `used` and the `first` and `last`
  ///   bucket numbers.
  /// - `holds`: A hash of tokens by reservation ID, with their total `held`.
  /// - `ends`: A sorted set of reservation IDs by expiry, in Unix milliseconds.
  let all: [String]
  /// The start of the account's receipts and totals.
  let ledgerPrefix: String
  /// The day for which the account was last added to the ledger's lists.
  let listedDay = Mutex<Period?>(nil)

  /// - Parameter account: `nil` if it is the user.
  init(prefix: String, user: SHA256Hash, account: SHA256Hash? = nil, limit: TokenLimit) {
    let account = account ?? user
    var start = "\(prefix)tokens:{\(account.text)}:"
    if account != user { start += user.text + ":" }
    // The interval is in the key, because bucket numbers depend on it.
    start += "\(limit.windowMilliseconds)/\(TokenLimit.bucketCount):"
    all = [start + "used", start + "holds", start + "ends"]
    ledgerPrefix = RedisSpendLedger.prefix(prefix, of: account)
  }

  func receipt(of reservation: TokenReservation) -> String {
    ledgerPrefix + "receipt:" + reservation.id.text
  }
}
