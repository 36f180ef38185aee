import GrantFile
import JSON
import PodContract

/// The volumes that a hook can add to a Pod, and their mounts.
struct SidecarVolumes {
  let identity: HookIdentity

  private static let resolverFileName = "resolv.conf"

  var grantName: String { Self.grantName(ofSidecar: identity.containerName) }
  var runsName: String { "\(identity.containerName)-runs" }
  var runsPath: String { SupervisorDirectory(path: identity.grantDirectory).runRecord.path }
  var secretName: String { "\(identity.containerName)-secret" }
  private var tokenName: String { "\(identity.containerName)-token" }
  private var stateName: String { "\(identity.containerName)-state" }
  private var podInfoName: String { "\(identity.containerName)-pod" }
  private var resolverName: String { "\(identity.containerName)-dns" }

  /// The names of the volumes that are removed from a Pod that no longer needs them.
  var removableNames: [String] { [resolverName, tokenName, stateName, runsName] }

  // MARK: - Volumes

  /// The volume with the grant file and the supervisor.
  var grant: JSONValue {
    // A volume on disk can be mounted with `noexec`.
    ["name": .string(grantName), "emptyDir": ["medium": "Memory", "sizeLimit": "32Mi"]]
  }

  /// The volume with the `RunRecord`, which must last as long as the Pod's data.
  func runs(isOnDisk: Bool) -> JSONValue {
    var emptyDir: JSONValue = ["sizeLimit": "1Mi"]
    if !isOnDisk { emptyDir["medium"] = "Memory" }
    return ["name": .string(runsName), "emptyDir": emptyDir]
  }

  /// The volume that provides the sidecar's `/etc/resolv.conf` from an annotation.
  var resolver: JSONValue {
    let field = "metadata.annotations['\(identity.resolverAnnotation)']"
    return Self.downwardAPI(resolverName, [(Self.resolverFileName, field)])
  }

  /// The volume with each ``PodInfoFile``.
  var podInfo: JSONValue {
    Self.downwardAPI(
      podInfoName,
      [
        (PodInfoFile.guarded.rawValue, "metadata.annotations['\(identity.guardAnnotation)']"),
        (PodInfoFile.condition.rawValue, "metadata.labels['\(identity.conditionLabel)']"),
      ])
  }

  private static func downwardAPI(_ name: String, _ files: [(name: String, field: String)])
    -> JSONValue
  {
    let items: [JSONValue] = files.map {
      ["path": .string($0.name), "fieldRef": ["apiVersion": "v1", "fieldPath": .string($0.field)]]
    }
    return ["name": .string(name), "downwardAPI": ["defaultMode": 0o644, "items": .array(items)]]
  }

  /// The volume with the store's credentials from the Secret `name`.
  func secret(_ name: String) -> JSONValue {
    ["name": .string(secretName), "secret": ["secretName": .string(name)]]
  }

  /// The volume with the service account token for the store API, and the API server's CAs.
  func token(for route: StoreRoute) -> JSONValue {
    // The kubelet cannot renew the token during an outage of the API server, so it lasts long.
    let token: JSONValue = [
      "audience": .string(route.serverName), "expirationSeconds": 86_400,
      "path": .string(StoreRoute.tokenFileName),
    ]
    let authorities: JSONValue = [
      "name": "kube-root-ca.crt", "optional": true,
      "items": [["key": "ca.crt", "path": .string(StoreRoute.authorityFileName)]],
    ]
    let sources: JSONValue = [["serviceAccountToken": token], ["configMap": authorities]]
    return ["name": .string(tokenName), "projected": ["defaultMode": 0o644, "sources": sources]]
  }

  /// The volume for the token that the webhook issues. Only the sidecar mounts it.
  var state: JSONValue {
    ["name": .string(stateName), "emptyDir": ["medium": "Memory", "sizeLimit": "1Mi"]]
  }

  // MARK: - Mounts

  var secretMount: JSONValue {
    Self.readOnlyMount(of: secretName, at: SidecarSettings.secretDirectory)
  }
  var podInfoMount: JSONValue { Self.readOnlyMount(of: podInfoName, at: PodInfoFile.directory) }
  var tokenMount: JSONValue { Self.readOnlyMount(of: tokenName, at: StoreRoute.tokenDirectory) }
  var stateMount: JSONValue {
    ["name": .string(stateName), "mountPath": .string(StoreRoute.stateDirectory)]
  }

  var runsMount: JSONValue { ["name": .string(runsName), "mountPath": .string(runsPath)] }

  var resolverMount: JSONValue {
    [
      "name": .string(resolverName), "mountPath": .string(SidecarTemplate.resolverPath),
      "subPath": .string(Self.resolverFileName), "readOnly": true,
    ]
  }

  /// The mount of ``grant`` in the sidecar and the installer.
  var writableGrantMount: JSONValue {
    ["name": .string(grantName), "mountPath": .string(identity.grantDirectory)]
  }

  /// The read-only mount of any hook's grant volume in another container.
  static func grantMount(ofSidecar name: String) -> JSONValue {
    readOnlyMount(of: grantName(ofSidecar: name), at: HookIdentity.grantRoot + name)
  }

  private static func grantName(ofSidecar name: String) -> String { "\(name)-grant" }

  private static func readOnlyMount(of volume: String, at path: String) -> JSONValue {
    ["name": .string(volume), "mountPath": .string(path), "readOnly": true]
  }
}
