/// What a renewal stores about one holder.
package struct HolderRenewal: Sendable, Equatable {
  let renewal: Renewal
  private let podUID: String?
  private let credentialIDs: Set<String>
  private let witness: WitnessRecord?

  init(
    _ renewal: Renewal, of holder: Holder, credentialIDs: [String]?, witness: WitnessRecord? = nil
  ) {
    self.witness = witness
    self.renewal = renewal
    podUID = holder.podUID
    self.credentialIDs = Set(credentialIDs ?? [])
  }

  /// Whether this gives the holder everything that `other` would, apart from its time.
  func covers(_ other: HolderRenewal) -> Bool {
    podUID == other.podUID && renewal.ttl == other.renewal.ttl && witness == other.witness
      && credentialIDs.isSuperset(of: other.credentialIDs)
  }
}
