import Glibc

/// Records under which lock a Pod first ran a guarded container. The Pod may use what it has kept since
/// only while no other Pod has had that lock.
///
/// The record has a volume of its own, which lasts as long as the Pod's data and which the supervisors can
/// write. A Pod that can keep nothing has no such volume, and so no record.
package struct RunRecord: Sendable {
  /// The exit code of a sidecar whose Pod is outdated. The webhook sees it in the Pod's status.
  package static let outdatedExitCode: Int32 = 43

  /// Where the volume is mounted.
  package let path: String

  private var first: Marker { Marker(directory: path, name: "first-term") }
  private var outdated: Marker { Marker(directory: path, name: "outdated") }

  /// The ``LocalGrant/term`` of the first run. Nil if there has been none.
  package var firstTerm: UInt64? { first.text.map { UInt64($0) ?? 0 } }

  /// Whether a sidecar has found that another Pod has had the lock since.
  package var isOutdated: Bool { outdated.text != nil }

  /// Call this before an application starts.
  ///
  /// - Throws: If the Pod has the volume, and the record cannot be saved.
  package func recordRun(in term: UInt64) throws(GrantFileError) {
    if access(path, F_OK) == 0 { try first.write(String(term)) }
  }

  /// Sets ``isOutdated``.
  ///
  /// - Throws: If the record cannot be saved.
  package func markOutdated() throws(GrantFileError) { try outdated.write("true") }
}
