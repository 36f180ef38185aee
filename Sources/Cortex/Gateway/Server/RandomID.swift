import Glibc
import Synchronization

/// A random 128-bit identifier.
struct RandomID: Sendable, Hashable {
  /// Values from the system's generator. Each request needs several, and one system call gets 16.
  private static let unused = Mutex<[SIMD2<UInt64>]>([])

  let bits = unused.withLock { unused in
    if unused.isEmpty {
      unused.append(contentsOf: repeatElement(.zero, count: 16))
      if getentropy(&unused, 16 * MemoryLayout<SIMD2<UInt64>>.size) != 0 {
        unused = [.random(in: .min ... .max)]
      }
    }
    return unused.removeLast()
  }

  /// 32 hexadecimal digits.
  var text: String { String(hexadecimal: bits) }
}

extension String {
  /// Formats each word as 16 lowercase hexadecimal digits. It allocates only once, because every
  /// request needs several such strings.
  init<Words: SIMD<UInt64>>(hexadecimal words: Words, prefix: String = "") {
    self.init(unsafeUninitializedCapacity: prefix.utf8.count + 16 * words.scalarCount) { buffer in
      var count = buffer.initialize(fromContentsOf: prefix.utf8)
      for index in words.indices {
        for shift in stride(from: 60, through: 0, by: -4) {
          let digit = UInt8(words[index] >> shift & 15)
          buffer[count] = digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10
          count += 1
        }
      }
      return count
    }
  }
}
