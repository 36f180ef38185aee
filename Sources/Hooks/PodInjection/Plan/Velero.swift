import JSON

/// What the hook knows of Velero's file backups (https://velero.io/docs/main/file-system-backup/).
enum Velero {
  /// Lists the volumes that a backup of all volumes leaves out.
  static let excludesAnnotation = "backup.velero.io/backup-volumes-excludes"
  /// The init container of a restored Pod. It waits until each volume that it mounts has been restored, and
  /// Velero restores none once it has ended.
  static let restoreHelper = "restore-wait"

  /// Returns the names of the volumes that a Pod's restore helper mounts.
  static func restoredVolumes(of pod: PodManifest) throws(JSONError) -> [String] {
    var names: [String] = []
    for helper in pod.containers(named: restoreHelper) {
      for mount in try helper.node.field("volumeMounts")?.elements ?? []
      where try isRestoreMount(mount, in: helper) {
        names.append(try mount.field("name")?.string ?? "")
      }
    }
    return names
  }

  /// Whether this is one of the mounts with which the restore helper waits.
  static func isRestoreMount(_ mount: JSONNode, in container: PodManifest.Container)
    throws(JSONError) -> Bool
  {
    guard container.name == restoreHelper, container.list == .initContainers else { return false }
    return try mount.field("mountPath")?.string?.hasPrefix("/restores/") == true
  }
}
