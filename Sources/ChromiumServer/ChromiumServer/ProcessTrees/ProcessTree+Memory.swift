import Glibc

extension ProcessTree {
  /// What all members take, in bytes: shared pages are divided among those who share them, where the
  /// kernel tells (proc(5), `/proc/pid/smaps_rollup`), else they count nowhere.
  ///
  /// - Parameter leader: as for ``members(leader:)``.
  package func memory(leader: Int32? = nil) -> Int {
    members(leader: leader).reduce(0) { $0 + Self.memory(of: $1) }
  }

  private static func memory(of process: Int32) -> Int {
    if let bytes = SmallProcFile.read("/proc/\(process)/smaps_rollup") {
      let lines = bytes.split(separator: UInt8(ascii: "\n"))
      if let line = lines.first(where: { $0.starts(with: "Pss:".utf8) }) {
        let digits = line.filter { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }
        return (Int(String(decoding: digits, as: UTF8.self)) ?? 0) * 1024
      }
    }
    // Size, resident, shared, in pages.
    let fields = (SmallProcFile.read("/proc/\(process)/statm") ?? [])
      .split(separator: UInt8(ascii: " "))
      .compactMap { Int(String(decoding: $0, as: UTF8.self)) }
    guard fields.count > 2 else { return 0 }
    return (fields[1] - fields[2]) * sysconf(Int32(_SC_PAGESIZE))
  }
}
