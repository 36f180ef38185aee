package import PodContract

/// What a holder shows to its ``Witness`` to get a promise. The witness has signed it, so checking it
/// needs no API server.
package struct WitnessTicket: Sendable, Hashable {
  package let key: NamespacedKey
  package let podUID: String
  /// The public ID of the lock's token.
  let tokenID: String
}
