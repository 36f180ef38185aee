/// The ledgers of a file store with a size limit. All methods block.
struct UsageAccounts: Sendable {
  typealias Totals = (all: UsageLedger.Totals, protected: UsageLedger.Totals)

  /// The size of all values.
  let all: UsageLedger
  /// The size of the protected values, if there can be any. It is locked after ``all``.
  let protected: UsageLedger?

  init(_ limit: SizeLimit, in root: Descriptor, timeout: Duration) throws(FileError) {
    all = try UsageLedger(in: root, timeout: timeout)
    protected =
      limit.protectsValues ? try UsageLedger("usage-protected", in: root, timeout: timeout) : nil
  }

  func totals() throws(ObjectStoreError) -> Totals {
    (try all.totals(), try protected?.totals() ?? UsageLedger.Totals())
  }

  /// - Parameter start: The totals when the scan began.
  func correct(with scan: UsageScan, since start: Totals) throws(ObjectStoreError) {
    try protected?.update { (totals) throws(ObjectStoreError) -> Void in
      totals.correct(scanned: scan.protected, since: start.protected)
    }
    try all.update { (totals) throws(ObjectStoreError) -> Void in
      totals.correct(scanned: scan.total, since: start.all)
    }
  }
}
