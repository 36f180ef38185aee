import Glibc

/// Tells the sidecar of a Pod that guards only init containers that one has succeeded, and another is to follow.
///
/// The flag is the size of a file in the volume of the ``RunRecord``. Containers can have different users, who
/// could not remove each other's files there.
package struct InitSequence: Sendable {
  /// Whether another guarded container comes after one.
  package enum Position: String, Sendable { case followed, last }

  private let path: String

  package init(in directory: SupervisorDirectory) { path = directory.runRecord.path + "/continues" }

  package var continues: Bool {
    var status = stat()
    return stat(path, &status) == 0 && status.st_size > 0
  }

  /// Sets ``continues``, if the Pod has the volume. Otherwise each container gets the key by itself.
  package func setContinues(_ continues: Bool) {
    let file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o666)
    if file >= 0 {
      fchmod(file, 0o666)
      close(file)
    }
    truncate(path, continues ? 1 : 0)
  }
}
