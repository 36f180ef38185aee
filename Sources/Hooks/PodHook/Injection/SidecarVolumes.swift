import JSON

/// The volumes that a hook can add to a Pod, and their mounts. Most are the same in every Pod.
struct SidecarVolumes: Sendable {
  /// The name of the volume with the lease and the supervisor.
  let leaseName: String
  /// The name of the volume with the store's credentials.
  let secretName: String
  /// The names of the volumes that are removed from a Pod that no longer needs them.
  let removableNames: [String]

  let lease: JSONValue
  /// The sidecar's own mount of ``lease``.
  let writableLeaseMount: JSONValue
  /// The mount of ``lease`` in other containers.
  let readOnlyLeaseMount: JSONValue
  /// Provides the sidecar's `/etc/resolv.conf` from an annotation.
  let resolver: JSONValue
  let resolverMount: JSONValue
  let secretMount: JSONValue
  let tokenMount: JSONValue

  private let tokenName: String

  private static let resolverFileName = "resolv.conf"

  /// - Parameter sidecar: The name of the sidecar container.
  init(sidecar: String, resolverAnnotation: String) {
    let resolverName = "\(sidecar)-dns"
    leaseName = Self.leaseName(ofSidecar: sidecar)
    secretName = "\(sidecar)-secret"
    tokenName = "\(sidecar)-token"
    removableNames = [leaseName, resolverName, tokenName]

    // A volume on disk can be mounted with `noexec`.
    lease = ["name": .string(leaseName), "emptyDir": ["medium": "Memory", "sizeLimit": "32Mi"]]
    writableLeaseMount = [
      "name": .string(leaseName), "mountPath": .string(HookIdentity.leaseRoot + sidecar),
    ]
    readOnlyLeaseMount = Self.leaseMount(ofSidecar: sidecar)

    let field = "metadata.annotations['\(resolverAnnotation)']"
    let item: JSONValue = [
      "path": .string(Self.resolverFileName),
      "fieldRef": ["apiVersion": "v1", "fieldPath": .string(field)],
    ]
    resolver = [
      "name": .string(resolverName), "downwardAPI": ["defaultMode": 0o644, "items": [item]],
    ]
    resolverMount = [
      "name": .string(resolverName), "mountPath": .string(SidecarTemplate.resolverPath),
      "subPath": .string(Self.resolverFileName), "readOnly": true,
    ]

    secretMount = Self.readOnlyMount(of: secretName, at: SidecarTemplate.secretPath)
    tokenMount = Self.readOnlyMount(of: tokenName, at: StoreRoute.tokenDirectory)
  }

  /// The volume with the store's credentials from the Secret `name`.
  func secret(_ name: String) -> JSONValue {
    ["name": .string(secretName), "secret": ["secretName": .string(name)]]
  }

  /// The volume with the service account token for the store API.
  func token(for route: StoreRoute) -> JSONValue {
    // The kubelet cannot renew the token during an outage of the API server, so it lasts long.
    let token: JSONValue = [
      "audience": .string(route.serverName), "expirationSeconds": 86_400,
      "path": .string(StoreRoute.tokenFileName),
    ]
    return [
      "name": .string(tokenName),
      "projected": ["defaultMode": 0o644, "sources": [["serviceAccountToken": token]]],
    ]
  }

  /// The read-only mount of any hook's lease volume in another container.
  static func leaseMount(ofSidecar name: String) -> JSONValue {
    readOnlyMount(of: leaseName(ofSidecar: name), at: HookIdentity.leaseRoot + name)
  }

  private static func leaseName(ofSidecar name: String) -> String { "\(name)-lease" }

  private static func readOnlyMount(of volume: String, at path: String) -> JSONValue {
    ["name": .string(volume), "mountPath": .string(path), "readOnly": true]
  }
}
