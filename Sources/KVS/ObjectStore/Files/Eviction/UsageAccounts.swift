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

  /// Returns the disk space that evictions could free, in bytes.
  func evictableBytes() throws(ObjectStoreError) -> Int {
    let current = try totals()
    return current.all.used - current.protected.used
  }

  /// Corrects both totals, and returns the lower of their accuracies.
  ///
  /// - Parameter start: The totals when the scan began.
  func correct(
    with scan: UsageScan, since start: Totals
  ) throws(ObjectStoreError) -> UsageLedger.Accuracy {
    let ofProtected = try protected?.update {
      (totals) throws(ObjectStoreError) -> UsageLedger.Accuracy in
      totals.correct(scanned: scan.protected, since: start.protected)
    }
    let ofAll = try all.update { (totals) throws(ObjectStoreError) -> UsageLedger.Accuracy in
      totals.correct(scanned: scan.total, since: start.all)
    }
    return min(ofAll, ofProtected ?? .exact)
  }
}
