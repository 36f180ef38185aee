import Glibc

/// The grant file, which contains a Pod's ``LocalGrant``. Only the sidecar writes it.
package struct GrantStorage: Sendable {
  /// More than the longest valid grant, in bytes.
  private static let sizeLimit = 128

  package let path: String

  package init(path: String) { self.path = path }

  /// The current grant, or `nil` if the file is missing, unreadable or malformed.
  package func read() -> LocalGrant? {
    let file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes = [UInt8](repeating: 0, count: Self.sizeLimit)
    let count = Glibc.read(file, &bytes, bytes.count)
    return count > 0 ? LocalGrant(parsing: Array(bytes[..<count])) : nil
  }

  /// Replaces the grant atomically. Every user can read the file, because containers can run as any
  /// user.
  package func write(_ grant: LocalGrant) throws(GrantFileError) {
    let temporary = path + ".new"
    let file = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0o644)
    guard file >= 0 else { throw GrantFileError("create", temporary) }
    defer { close(file) }
    let bytes = grant.encoded
    guard fchmod(file, 0o644) == 0, Glibc.write(file, bytes, bytes.count) == bytes.count,
      rename(temporary, path) == 0
    else { throw GrantFileError("write", path) }
  }

  /// Revokes the grant. Supervisors kill their applications as soon as they notice.
  package func remove() throws(GrantFileError) {
    guard unlink(path) == 0 || errno == ENOENT else { throw GrantFileError("remove", path) }
  }
}
