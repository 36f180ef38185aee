import Core
import Glibc

/// Reduces the resident memory that executable code uses.
///
/// Starting a Swift program touches most of its text segment once, to register metadata, look up
/// conformances and parse options. Those pages otherwise stay resident.
package enum ResidentCode {
  /// Drops all code pages. Those still in use are faulted back in, mostly from the page cache. Call
  /// it once, after startup.
  ///
  /// This is always safe, because executable file mappings are never modified (`MADV_DONTNEED`,
  /// https://man7.org/linux/man-pages/man2/madvise.2.html).
  package static func release() {
    guard let maps = try? SmallFile.read("/proc/self/maps", limit: 1 << 20) else { return }
    for line in maps.split(separator: UInt8(ascii: "\n")) {
      let fields = String(decoding: line, as: UTF8.self).split(separator: " ")
      guard fields.count >= 6, fields[1] == "r-xp", fields[5].hasPrefix("/") else { continue }
      let bounds = fields[0].split(separator: "-").compactMap { UInt(String($0), radix: 16) }
      guard bounds.count == 2, bounds[0] < bounds[1] else { continue }
      madvise(
        UnsafeMutableRawPointer(bitPattern: bounds[0]), Int(bounds[1] - bounds[0]), MADV_DONTNEED)
    }
  }
}
