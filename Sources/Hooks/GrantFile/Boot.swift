import Glibc

/// The present run of the machine's kernel.
package enum Boot {
  /// The random ID that the kubelet reports as the Node's `bootID`; see random(4). Nil if the kernel has none.
  package static var currentID: String? {
    let file = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes = [UInt8](repeating: 0, count: 36)
    guard read(file, &bytes, bytes.count) == bytes.count else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }
}
