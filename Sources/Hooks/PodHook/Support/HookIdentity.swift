import LeaseFile

/// The annotation, label and container names that one installation of the lock or semaphore
/// admission webhook uses.
///
/// Each name includes the variant, so that several installations can share a cluster.
package struct HookIdentity: Sendable, Hashable {
  /// The annotation prefix, without the variant.
  package let domain: String
  /// The name of the opt-in annotation, without the prefix.
  package let guardName: String
  /// The name of the injected container, without the variant.
  package let sidecarName: String
  /// The path of the executable in the image.
  package let executable: String
  /// A DNS label that identifies the installation; `nil` for the default one.
  package let variant: String?

  package static func exactlyOne(variant: String?) -> HookIdentity {
    HookIdentity(
      domain: "exactly-one-pod-hook.kaidotio.github.io", guardName: "exactly-one-pod",
      sidecarName: "exactly-one-pod-sidecar", executable: "/exactly-one-pod-hook",
      variant: variant)
  }

  package static func atLeastSemaphore(variant: String?) -> HookIdentity {
    HookIdentity(
      domain: "at-least-semaphore-pod-hook.kaidotio.github.io",
      guardName: "at-least-semaphore-pod", sidecarName: "at-least-semaphore-pod-sidecar",
      executable: "/at-least-semaphore-pod-hook", variant: variant)
  }

  /// The full name of an annotation or label.
  package func name(_ short: String) -> String {
    variant.map { "\($0).\(domain)/\(short)" } ?? "\(domain)/\(short)"
  }

  /// The name of the executable, which is also the default namespace.
  package var hookName: String { String(executable.dropFirst()) }
  /// The default name of the webhook's Service.
  package var serviceName: String { variant.map { "\(hookName)-\($0)" } ?? hookName }
  package var containerName: String { variant.map { "\(sidecarName)-\($0)" } ?? sidecarName }
  package var secretVolumeName: String { "\(containerName)-secret" }
  var leaseVolumeName: String { Self.leaseVolumeName(ofSidecar: containerName) }
  var tokenVolumeName: String { "\(containerName)-token" }
  var resolverVolumeName: String { "\(containerName)-dns" }

  /// The directory under which every hook mounts its lease volume.
  static let leaseRoot = "/.hippocampus/"
  /// Where the sidecar and the supervised containers mount the lease volume.
  var leaseDirectory: String { Self.leaseRoot + containerName }
  var supervisorPath: String { Self.supervisorPath(ofSidecar: containerName) }

  static func leaseVolumeName(ofSidecar name: String) -> String { "\(name)-lease" }

  static func supervisorPath(ofSidecar name: String) -> String {
    SupervisorDirectory(path: leaseRoot + name).programPath
  }

  /// The names of both hooks' sidecars, without a variant.
  static let sidecarNames = [exactlyOne(variant: nil), atLeastSemaphore(variant: nil)]
    .map(\.sidecarName)

  package var guardAnnotation: String { name(guardName) }
  package var keyAnnotation: String { name("key") }
  package var lengthAnnotation: String { name("length") }
  package var expirationAnnotation: String { name("expiration") }
  package var policyAnnotation: String { name("policy") }
  var fenceAnnotation: String { name("fence") }
  var unguardedContainersAnnotation: String { name("unguarded-containers") }
  var imageCommandsAnnotation: String { name("image-commands") }
  /// Records the commands that the webhook took from an image or from `image-commands`.
  var resolvedCommandsAnnotation: String { name("resolved-commands") }
  /// Contains the sidecar's `/etc/resolv.conf` in a Pod that does not use cluster DNS.
  var resolverAnnotation: String { name("resolv-conf") }
  package var fencingTokenAnnotation: String { name("fencing-token") }
  /// Whether a Pod that waits reports Ready: `ready` or `unready`.
  package var standbyAnnotation: String { name("standby") }
  /// Is `true` on a Pod with `standby: ready` while it holds its lock or permit.
  package var holderLabel: String { name("holder") }
  package var managedLabel: String { name("managed") }
  package var lockIDLabel: String { name("lock-id") }
}
