/// The result of a renewal.
package enum PermitRenewal: Sendable, Hashable {
  /// The caller holds the permit for `PermitHolderStore/staleAfter`, counted from before the call.
  case alive
  /// The permit was reclaimed or was never the caller's. The token will never be valid again.
  ///
  /// `overLength` is how long more than `length` Pods may have run because of this. It is zero if
  /// no other Pod took the permit that replaced it.
  case lost(overLength: Duration)
}
