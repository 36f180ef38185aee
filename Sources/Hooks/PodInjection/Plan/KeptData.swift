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
    self = .none
    var mounted: Set<String> = []
    for container in guarded {
      if try container.runsToCompletion() { self = .untilReboot }
      for list in ["volumeMounts", "volumeDevices"] {
        for mount in try container.node.field(list)?.elements ?? [] {
          let path = try mount.field("mountPath")?.string ?? ""
          if !path.hasPrefix(HookIdentity.grantRoot) {
            mounted.insert(try mount.field("name")?.string ?? "")
          }
        }
      }
    }
    for volume in try pod.spec?.field("volumes")?.elements ?? []
    where mounted.contains(try volume.field("name")?.string ?? "") {
      self = max(self, try Self(volume: volume))
    }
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
