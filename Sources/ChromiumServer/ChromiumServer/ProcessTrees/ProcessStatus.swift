import CLinux
import Glibc

/// What everybody may know of a process (proc(5), `/proc/pid/stat`).
struct ProcessStatus: Hashable {
  /// A number is given to others in time, but not with the same start.
  struct Identity: Hashable {
    let process: Int32
    /// Since boot, in clock ticks.
    let start: UInt64

    /// By a descriptor, which stands for this process even if its number is given to another one.
    func kill() {
      let descriptor = pidfd_open(process, 0)
      guard descriptor >= 0 else { return }
      defer { close(descriptor) }
      // It may have been another process's number since it was looked at.
      if ProcessStatus(process)?.identity == self {
        pidfd_send_signal(descriptor, SIGKILL, nil, 0)
      }
    }
  }

  let identity: Identity
  let parent: Int32
  let session: Int32

  var process: Int32 { identity.process }

  /// Nil if there is no such process, or it has ended and nobody has asked how.
  init?(_ process: Int32) {
    guard let bytes = ProcFile.read("/proc/\(process)/stat"),
      // The name, in parentheses, can have anything in it.
      let end = bytes.lastIndex(of: UInt8(ascii: ")"))
    else { return nil }
    let fields = bytes[end...].split(separator: UInt8(ascii: " ")).map {
      String(decoding: $0, as: UTF8.self)
    }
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

/// Files of `/proc`, which have no size that could be asked for.
enum ProcFile {
  /// Nil if there is none, or it may not be read.
  static func read(_ path: String) -> [UInt8]? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 16 << 10)
    // As much as the kernel gives to a program: a quarter of the stack.
    while bytes.count < 8 << 20 {
      let count = Glibc.read(descriptor, &buffer, buffer.count)
      guard count > 0 else { return count == 0 ? bytes : nil }
      bytes += buffer[..<count]
    }
    return bytes
  }
}
