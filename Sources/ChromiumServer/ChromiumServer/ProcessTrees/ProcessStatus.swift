import Core
import CLinux
import Glibc
import ServiceKit

/// The fields of `/proc/<pid>/stat` that identify a process and its relatives (proc(5)).
struct ProcessStatus: Hashable {
  /// A PID and a start time, which together stay unique when PIDs are reused.
  struct Identity: Hashable {
    let process: Int32
    /// In clock ticks since boot.
    let start: UInt64

    /// Sends SIGKILL through a pidfd, so that it cannot hit a process that reuses the PID.
    func kill() {
      let descriptor = pidfd_open(process, 0)
      guard descriptor >= 0 else { return }
      defer { close(descriptor) }
      // The PID may have been reused before the pidfd was opened.
      if ProcessStatus(process)?.identity == self {
        pidfd_send_signal(descriptor, SIGKILL, nil, 0)
      }
    }
  }

  let identity: Identity
  let parent: Int32
  /// The POSIX session ID (setsid(2)).
  let session: Int32

  var process: Int32 { identity.process }

  /// Returns nil if the process does not exist or is a zombie.
  init?(_ process: Int32) {
    guard let bytes = try? SmallFile.read("/proc/\(process)/stat", limit: 64 << 10),
      // The name, in parentheses, can contain any character.
      let end = bytes.lastIndex(of: UInt8(ascii: ")"))
    else { return nil }
    let fields = bytes[end...].split(separator: UInt8(ascii: " ")).map {
      String(decoding: $0, as: UTF8.self)
    }
    // From the `)`: field 1 is the state, 2 the parent, 4 the session and 20 the start time.
    guard fields.count > 20, fields[1] != "Z", fields[1] != "X", let parent = Int32(fields[2]),
      let session = Int32(fields[4]), let start = UInt64(fields[20])
    else { return nil }
    identity = Identity(process: process, start: start)
    self.parent = parent
    self.session = session
  }

  static func all() -> [ProcessStatus] {
    guard let directory = opendir("/proc") else { return [] }
    defer { closedir(directory) }
    var statuses: [ProcessStatus] = []
    while let entry = readdir(directory) {
      let name = withUnsafeBytes(of: entry.pointee.d_name) { bytes in
        String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
      }
      if let process = Int32(name), let status = ProcessStatus(process) { statuses.append(status) }
    }
    return statuses
  }
}
