import TestSupport

extension [UInt8] {
  /// Replaces, removes or repeats between one and `limit` random bytes.
  mutating func damage(atMost limit: Int, using random: inout SeededRandom) {
    for _ in 0..<Int.random(in: 1...limit, using: &random) {
      let index = Int.random(in: indices, using: &random)
      switch Int.random(in: 0..<3, using: &random) {
      case 0: self[index] = .random(in: 0x20...0x7E, using: &random)
      case 1: remove(at: index)
      default: insert(self[Int.random(in: indices, using: &random)], at: index)
      }
    }
  }
}
