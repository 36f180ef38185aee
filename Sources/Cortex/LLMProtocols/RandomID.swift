import Core
import Glibc
import Synchronization

/// A random 128-bit identifier.
package struct RandomID: Sendable, Hashable {
  /// Values from the system's generator. Each request needs several, and one system call gets 16.
  private static let unused = Mutex<[SIMD2<UInt64>]>([])

  package let bits = unused.withLock { unused in
    if unused.isEmpty {
      unused.append(contentsOf: repeatElement(.zero, count: 16))
      if getentropy(&unused, 16 * MemoryLayout<SIMD2<UInt64>>.size) != 0 {
        unused = [.random(in: .min ... .max)]
      }
    }
    return unused.removeLast()
  }

  package init() {}

  /// 32 hexadecimal digits.
  package var text: String { String(hexadecimal: bits) }
}
