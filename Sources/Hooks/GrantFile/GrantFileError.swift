import Glibc

/// A failed system call on a file that a Pod's sidecar and supervisors share.
package struct GrantFileError: Error, CustomStringConvertible {
  package let description: String

  /// Describes the current `errno`.
  init(_ action: String, _ path: String) {
    description = "cannot \(action) \(path): \(String(cString: strerror(errno)))"
  }
}
