import FoundationEssentials
import Glibc

/// Where tests keep their files.
package enum TemporaryDirectory {
  /// A parent on a real disk, where syncs take time.
  package static let disk = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"

  /// A parent in memory, if there is room. Memory outlives a killed server as a disk does, and
  /// dozens of servers that wait for the same disk with each write are slow.
  package static let fastest = isRoomy("/dev/shm") ? "/dev/shm" : disk

  /// Makes an empty directory, which the caller must remove.
  package static func make(in parent: String = fastest) throws -> String {
    var template = Array("\(parent)/hippocampus-XXXXXX".utf8CString)
    guard mkdtemp(&template) != nil else {
      throw LocalServersError(
        .system, "cannot make a directory in \(parent): \(String(cString: strerror(errno)))")
    }
    return String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
  }

  /// Whether a file system has room for the files of many servers, and lets programs run.
  private static func isRoomy(_ path: String) -> Bool {
    var information = statvfs()
    guard statvfs(path, &information) == 0, access(path, W_OK) == 0 else { return false }
    // ST_NOEXEC (statvfs(3)), which the C library's module does not export.
    let isExecutable = information.f_flag & 8 == 0
    return isExecutable && information.f_bavail * information.f_frsize >= 8 << 30
  }
}

/// Runs `body` with the path of an empty directory, and then removes it with its contents.
package func withTemporaryDirectory<Result>(
  in parent: String = TemporaryDirectory.fastest, _ body: (String) async throws -> Result
) async throws -> Result {
  let path = try TemporaryDirectory.make(in: parent)
  defer { try? FileManager.default.removeItem(atPath: path) }
  return try await body(path)
}

/// Creates or replaces a file atomically.
package func writeFile(_ text: String, to path: String) throws {
  try text.write(toFile: path, atomically: true, encoding: .utf8)
}
