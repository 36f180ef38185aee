import CLinux
import Glibc

/// What browsers use for pages that several of their processes see.
enum SharedMemory {
  /// Below this, pages crash: containers have 64 MiB unless told otherwise.
  private static let enoughBytes: UInt64 = 512 << 20

  /// Whether `/dev/shm` is there and large enough.
  static func isEnough() -> Bool {
    access("/dev/shm", W_OK) == 0 && linux_available_bytes("/dev/shm") >= enoughBytes
  }
}
