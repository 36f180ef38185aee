import GrantFile

/// The annotation, label and container names that one installation of the lock or semaphore
/// admission webhook uses.
///
/// Each name includes the variant, so that several installations can share a cluster. Every
/// admission reads most of the names, so they are composed once and shared.
package final class HookIdentity: Sendable {
  /// The annotation prefix, without the variant.
  package let domain: String
  /// The name of the opt-in annotation, without the prefix.
  package let guardName: String
  /// The name of the injected container, without the variant.
  package let sidecarName: String
  /// The path of the executable in the image.
  package let executable: String
  /// The first port that a sidecar tries for its probes.
  package let probePort: Int
  /// A DNS label that identifies the installation; `nil` for the default one.
  package let variant: String?

  /// The name of the injected container.
  package let containerName: String
  /// The init container that installs the supervisor if that is needed before the sidecar runs.
  package let installerName: String
  /// With a number, the name of an init container that only makes the kubelet fetch an image and its
  /// variables.
  package let prePullPrefix: String
  /// Where the sidecar and the supervised containers mount the grant volume.
  package let grantDirectory: String
  /// The supervisor's path in a supervised container.
  package let supervisorPath: String

  /// Opts a Pod in if it is `true`. The reference pages describe the annotations that users set.
  package let guardAnnotation: String
  package let keyAnnotation: String
  package let lengthAnnotation: String
  package let expirationAnnotation: String
  package let toleranceAnnotation: String
  package let policyAnnotation: String
  package let unguardedContainersAnnotation: String
  package let imageCommandsAnnotation: String
  /// Records the commands that the webhook took from an image or from `image-commands`.
  package let resolvedCommandsAnnotation: String
  /// Contains the sidecar's `/etc/resolv.conf` in a Pod that does not use cluster DNS.
  package let resolverAnnotation: String
  /// Lists the mesh proxies that the sidecar's traffic bypasses. An admission policy checks it.
  package let bypassedProxiesAnnotation: String
  /// Records the fencing token of the claim. It is not updated after admission.
  package let fencingTokenAnnotation: String
  /// Whether a Pod that waits reports Ready: `ready` or `unready`.
  package let standbyAnnotation: String
  /// The scheduling gate of a Pod that may have to be kept off a node with a revoked mount of its disk.
  package let diskGate: String
  /// Lists the nodes that were excluded when ``diskGate`` was removed.
  package let excludedNodesAnnotation: String
  /// Is `true` on a placeholder: a Pod that takes the key and runs nothing, so that Kubernetes ends a Pod
  /// without the key.
  package let placeholderAnnotation: String
  /// Contains a ``PodCondition``, if the Pod has one.
  package let conditionLabel: String
  /// Is `true` on a Pod with `standby: ready` while it holds its lock or permit.
  package let holderLabel: String
  /// Marks the admitted Pods, so that the webhook can watch only those.
  package let managedLabel: String
  /// Contains the ``Token/publicID`` of the Pod's token.
  package let lockIDLabel: String
  /// Contains the ``QueueState`` of a Job or a Pod. It is also the name of the scheduling gate.
  package let queueLabel: String
  /// When a Job or a Pod was queued, in Unix milliseconds. It orders those of the same second.
  package let queuedAtAnnotation: String
  /// See ``StartTimeout``.
  package let startTimeoutAnnotation: String
  /// When the start timeout of a Job or a Pod began, in Unix milliseconds.
  package let idleSinceAnnotation: String
  /// Is `true` on a Pod with `standby: ready` that is Ready only as the holder, because its revision is new.
  package let onTrialAnnotation: String
  /// On a ReplicaSet, the revision number under which it was last available. All hooks share it.
  ///
  /// It is no annotation, because `kubectl rollout undo` copies those to the Deployment and its later ReplicaSets.
  package static let availableRevisionLabel = "hippocampus.kaidotio.github.io/available-revision"
  /// When a Job or a Pod gave way, in Unix milliseconds. All hooks share it.
  package static let requeuedAtAnnotation = "hippocampus.kaidotio.github.io/requeued-at"

  /// The start of each annotation and label, up to and including the slash.
  private let prefix: String

  init(
    domain: String, guardName: String, sidecarName: String, executable: String, probePort: Int,
    variant: String?
  ) {
    self.domain = domain
    self.guardName = guardName
    self.sidecarName = sidecarName
    self.executable = executable
    self.probePort = probePort
    self.variant = variant
    prefix = variant.map { "\($0).\(domain)/" } ?? "\(domain)/"
    guardAnnotation = prefix + guardName
    keyAnnotation = prefix + "key"
    lengthAnnotation = prefix + "length"
    expirationAnnotation = prefix + "expiration"
    toleranceAnnotation = prefix + "outage-tolerance"
    policyAnnotation = prefix + "policy"
    unguardedContainersAnnotation = prefix + "unguarded-containers"
    imageCommandsAnnotation = prefix + "image-commands"
    resolvedCommandsAnnotation = prefix + "resolved-commands"
    resolverAnnotation = prefix + "resolv-conf"
    bypassedProxiesAnnotation = prefix + "bypassed-proxies"
    fencingTokenAnnotation = prefix + "fencing-token"
    standbyAnnotation = prefix + "standby"
    diskGate = prefix + "disks"
    excludedNodesAnnotation = prefix + "excluded-nodes"
    placeholderAnnotation = prefix + "placeholder"
    onTrialAnnotation = prefix + "on-trial"
    conditionLabel = prefix + "condition"
    holderLabel = prefix + "holder"
    managedLabel = prefix + "managed"
    lockIDLabel = prefix + "lock-id"
    queueLabel = prefix + "queue"
    queuedAtAnnotation = prefix + "queued-at"
    startTimeoutAnnotation = prefix + "start-timeout"
    idleSinceAnnotation = prefix + "idle-since"
    containerName = variant.map { "\(sidecarName)-\($0)" } ?? sidecarName
    installerName = "\(guardName)-install" + (variant.map { "-\($0)" } ?? "")
    prePullPrefix = "\(guardName)-prepare-" + (variant.map { "\($0)-" } ?? "")
    grantDirectory = Self.grantRoot + containerName
    supervisorPath = Self.supervisorPath(ofSidecar: containerName)
  }

  /// Returns the names of an installation of `exactly-one-pod-hook`.
  package static func exactlyOne(variant: String?) -> HookIdentity {
    HookIdentity(
      domain: "exactly-one-pod-hook.kaidotio.github.io", guardName: "exactly-one-pod",
      sidecarName: "exactly-one-pod-sidecar", executable: "/exactly-one-pod-hook", probePort: 65531,
      variant: variant)
  }

  /// Returns the names of an installation of `at-least-semaphore-pod-hook`.
  package static func atLeastSemaphore(variant: String?) -> HookIdentity {
    HookIdentity(
      domain: "at-least-semaphore-pod-hook.kaidotio.github.io",
      guardName: "at-least-semaphore-pod", sidecarName: "at-least-semaphore-pod-sidecar",
      executable: "/at-least-semaphore-pod-hook", probePort: 65530, variant: variant)
  }

  /// Whether this is `exactly-one-pod-hook`, in any variant.
  package var isLock: Bool { guardName == Self.lockGuardName }
  private static let lockGuardName = exactlyOne(variant: nil).guardName

  /// Every annotation that this hook reads or writes.
  package var annotations: Set<String> {
    let common: Set = [
      guardAnnotation, keyAnnotation, expirationAnnotation, policyAnnotation, standbyAnnotation,
      unguardedContainersAnnotation, imageCommandsAnnotation, resolvedCommandsAnnotation,
      resolverAnnotation, bypassedProxiesAnnotation, queuedAtAnnotation, startTimeoutAnnotation,
      idleSinceAnnotation, placeholderAnnotation, onTrialAnnotation,
    ]
    return common.union(
      isLock
        ? [fencingTokenAnnotation, toleranceAnnotation] : [lengthAnnotation])
  }

  /// Returns the annotations that are meant for this installation, even if they are misspelled.
  ///
  /// Such an annotation starts with the hook's name, has the name of the opt-in, or has nearly the
  /// right prefix. The exact prefix of another variant is no mistake. Only the first 500 names are
  /// examined, because a request can have tens of thousands.
  private func intended(amongAnnotations names: [String]) -> [String] {
    names.prefix(500).filter(isIntended)
  }

  /// Whether an annotation or a label is this installation's opt-in or key, also under a wrong prefix or in
  /// another case. The chart's opt-in policy has the same test.
  package func namesGuard(_ name: String) -> Bool {
    func ends(with short: String) -> Bool {
      let suffix = name.utf8.reversed().prefix { $0 != UInt8(ascii: "/") }.reversed()
      // Setting this bit makes an ASCII letter lower case, and leaves a hyphen.
      return suffix.elementsEqual(short.utf8) { $0 | 0x20 == $1 }
    }
    if ends(with: guardName) { return isIntended(annotation: name.lowercased()) }
    return ends(with: "key") && name.contains(hookName) && isIntended(annotation: name)
  }

  private func isIntended(annotation name: String) -> Bool {
    if name.hasPrefix(prefix) { return true }
    let parts = name.utf8.split(separator: UInt8(ascii: "/"), maxSplits: 1)
    guard let first = parts.first, let last = parts.last else { return false }
    let written = Substring(first)
    if written == domain || written.hasSuffix(".\(domain)") { return false }
    return name.hasPrefix((variant.map { "\($0)." } ?? "") + "\(hookName).")
      || last.elementsEqual(guardName.utf8) || resemblesPrefix(first)
  }

  /// Whether a text differs from the prefix in one place, by omitted bytes and at most three others.
  private func resemblesPrefix(_ text: Substring.UTF8View) -> Bool {
    let expected = prefix.utf8.dropLast()
    let start = zip(text, expected).prefix { $0 == $1 }.count
    let end = zip(text.dropFirst(start).reversed(), expected.dropFirst(start).reversed())
      .prefix { $0 == $1 }.count
    return start + end >= max(expected.count / 2, text.count - 3)
  }

  /// Returns the annotations that are meant for this installation, but that it does not read.
  package func unknown(amongAnnotations names: [String]) -> [String] {
    let known = annotations
    return intended(amongAnnotations: names).filter { !known.contains($0) }
  }

  /// The full name of an annotation or label.
  package func name(_ short: String) -> String { prefix + short }

  /// The full name of an annotation of whichever hook has the label `queue`.
  package static func name(_ short: String, besideQueueLabel queue: String) -> String {
    queue.dropLast("queue".count) + short
  }

  /// The name of the executable, which is also the default namespace.
  package var hookName: String { String(executable.dropFirst()) }
  /// The default name of the webhook's Service.
  package var serviceName: String { variant.map { "\(hookName)-\($0)" } ?? hookName }

  /// The directory under which every hook mounts its grant volume.
  package static let grantRoot = "/.hippocampus/"

  /// The path of the supervisor that belongs to any hook's sidecar container.
  package static func supervisorPath(ofSidecar name: String) -> String {
    SupervisorDirectory(path: grantRoot + name).programPath
  }

  private static let hooks = [exactlyOne(variant: nil), atLeastSemaphore(variant: nil)]

  /// Whether an annotation is the one that opts in to either hook, in any variant.
  package static func isGuardAnnotation(_ name: String) -> Bool {
    hooks.contains { name.hasSuffix($0.guardAnnotation) }
  }

  /// Whether an annotation is the one that marks a placeholder of either hook, in any variant.
  package static func isPlaceholderAnnotation(_ name: String) -> Bool {
    hooks.contains { name.hasSuffix($0.placeholderAnnotation) }
  }

  /// The controller that its Events name.
  package var eventReporter: String { name("webhook") }

  /// Whether either hook, in any variant, has published an Event.
  package static func isEventReporter(_ name: String) -> Bool {
    hooks.contains { name.hasSuffix($0.eventReporter) }
  }

  /// Whether a label is the condition label of either hook, in any variant.
  package static func isConditionLabel(_ name: String) -> Bool {
    hooks.contains { name.hasSuffix($0.conditionLabel) }
  }

  /// Whether a label or a scheduling gate is that of either hook's queue, in any variant.
  package static func isQueueLabel(_ name: String) -> Bool {
    hooks.contains { name.hasSuffix($0.queueLabel) }
  }

  /// Whether a container has the name of either hook's sidecar, in any variant.
  package static func isSidecarName(_ name: String) -> Bool {
    hooks.contains { name == $0.containerName || name.hasPrefix($0.containerName + "-") }
  }

  /// Whether a container has the name of either hook's installer, in any variant.
  package static func isInstallerName(_ name: String) -> Bool {
    hooks.contains { name == $0.installerName || name.hasPrefix($0.installerName + "-") }
  }

  /// Whether a container has the name of either hook's image pre-pull containers, in any variant.
  package static func isPrePullName(_ name: String) -> Bool {
    hooks.contains { name.hasPrefix($0.prePullPrefix) }
  }
}
