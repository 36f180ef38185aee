extension Collection<UInt8> {
  /// Compares secrets in a time that depends only on their lengths, to prevent timing attacks.
  package func equalsInConstantTime(_ other: some Collection<UInt8>) -> Bool {
    count == other.count && zip(self, other).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) } == 0
  }
}
