import JSON
import PodContract

/// Where a Pod's guarded containers can keep something when they restart. If the Pod gets its lock back after
/// another has had it, that is out of date.
enum KeptData: Comparable {
  case none
  /// It is gone after a reboot of the node, when init containers also run again.
  case untilReboot
  case onDisk

  /// - Parameter guarded: The Pod's guarded containers.
  init(of pod: PodManifest, guarded: [PodManifest.Container]) throws(JSONError) {
    self = try Self.volumes(of: guarded, in: pod).values.max() ?? .none
    for container in guarded where try container.runsToCompletion() {
      self = max(self, .untilReboot)
    }
    if try Self.mayLoseDisk(pod) { self = max(self, .untilReboot) }
  }

  /// Whether the hook can move a disk of the Pod to its successor. The Pod then keeps a revoked mount, whose
  /// cache still serves old data.
  private static func mayLoseDisk(_ pod: PodManifest) throws(JSONError) -> Bool {
    let kind = try pod.owner()?.prefix { $0 != "/" }
    guard kind == "ReplicaSet" || kind == "StatefulSet" else { return false }
    for volume in try pod.spec?.field("volumes")?.elements ?? []
    where try volume.field("persistentVolumeClaim") != nil {
      return true
    }
    return false
  }

  /// Returns the volumes of these containers that can keep something, by name.
  static func volumes(of containers: [PodManifest.Container], in pod: PodManifest)
    throws(JSONError) -> [String: KeptData]
  {
    var mounted: Set<String> = []
    for container in containers {
      for list in ["volumeMounts", "volumeDevices"] {
        for mount in try container.node.field(list)?.elements ?? [] {
          let path = try mount.field("mountPath")?.string ?? ""
          if !path.hasPrefix(HookIdentity.grantRoot) {
            mounted.insert(try mount.field("name")?.string ?? "")
          }
        }
      }
    }
    var found: [String: KeptData] = [:]
    for volume in try pod.spec?.field("volumes")?.elements ?? [] {
      let name = try volume.field("name")?.string ?? ""
      if mounted.contains(name) { found[name] = try Self(volume: volume) }
    }
    return found.filter { $0.value != .none }
  }

  /// A volume that outlives the Pod is the same in its replacement, so it does not count.
  private init(volume: JSONNode) throws(JSONError) {
    if let emptyDir = try volume.field("emptyDir") {
      self = try emptyDir.field("medium")?.string ?? "" == "" ? .onDisk : .untilReboot
    } else if let inline = try volume.field("csi") {
      self = try inline.field("readOnly")?.bool == true ? .none : .onDisk
    } else {
      self = try volume.field("ephemeral") == nil ? .none : .onDisk
    }
  }
}
