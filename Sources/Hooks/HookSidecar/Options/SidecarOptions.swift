import ArgumentParser
import Coordination
import PodContract
import ServiceKit
import StoreAccess

/// The arguments that the sidecars of both hooks have. `SidecarSettings` writes them.
struct SidecarOptions: ParsableArguments, Sendable {
  @Argument(help: "The lock or semaphore: <namespace>/<key>.", transform: NamespacedKey.argument)
  private var key: NamespacedKey

  @Argument(help: "The token of the lock or permit that the webhook acquired for this Pod.")
  private var token: String

  @Option(
    "termination-grace-period-seconds", .seconds(in: SidecarSettings.gracePeriodRange),
    help: "Seconds from SIGTERM until the kubelet sends SIGKILL.")
  private var gracePeriod = Duration.seconds(SidecarSettings.defaultGracePeriodSeconds)

  @Option(
    "probe-address", .address,
    help: "Where to serve probes: host:port or unix:@name (default: the hook's port).")
  private var explicitProbeAddress: ListenAddress?

  @Option(
    "shared-directory", .directory,
    help: "The Pod's directory for the grant file, which the supervisors read.")
  private var sharedDirectory = SidecarSettings.defaultSharedDirectory

  @Option(
    name: .customLong("prerequisite-directory"),
    help: """
      The shared directory of another hook's sidecar, whose lock or permit the Pod must hold \
      first. Repeatable.
      """,
    completion: .directory)
  private var prerequisiteDirectories: [String] = []

  @Option(
    name: .customLong("helper-container"),
    help:
      "A guarded container beside the main one, which is stopped if the Pod gives way. Repeatable.")
  private var helperContainers: [String] = []

  @Option(
    "issuer", .string,
    help: "With Redis or etcd, the installation that admitted the Pod and may tell it to stop.")
  private var issuer: String?

  @Option(
    "withdrawable", .boolean,
    help: "Whether to start no application while the webhook suspends the Pod's Job again.")
  private var isWithdrawable = false

  @Option(
    "unguarded-containers", .boolean,
    help: "Whether other containers can run on after the guarded ones, as a mesh's proxy does.")
  private var hasUnguardedContainers = false

  @Option(
    "init-only", .boolean,
    help: "Whether to hold the lock or permit only while guarded init containers wait or run.")
  private var isInitOnly = false

  @OptionGroup(title: "Store API") var remote: RemoteStoreOptions
  @OptionGroup var logging: LoggingOptions

  /// Whitespace would break the stores' record format.
  func validate() {
    if token.isEmpty || token.contains(where: \.isWhitespace) {
      OptionContext.reject(
        UsageError(argument: "TOKEN", value: nil, allowed: "a token without white space"))
    }
    if OptionContext.variable("POD_UID")?.contains(where: \.isWhitespace) != false {
      OptionContext.reject(
        UsageError(
          variable: "POD_UID", value: nil, allowed: "the UID of the Pod, without white space"))
    }
  }

  /// Where to serve probes. The default is the port of `identity` on all interfaces.
  func probeAddress(for identity: HookIdentity) -> ListenAddress {
    explicitProbeAddress ?? .tcp(host: "", port: identity.probePort)
  }

  /// Combines the arguments with the Pod's identity.
  ///
  /// - Parameters:
  ///   - environment: Provides `POD_UID`, `POD_NAME` and `NODE_NAME` from the downward API.
  ///   - now: Unix time in seconds.
  func configuration(
    environment: [String: String] = ProcessEnvironment.current, now: Int
  ) -> SidecarConfiguration {
    var holder = Holder(
      pod: environment["POD_NAME"] ?? "", podUID: environment["POD_UID"],
      node: environment["NODE_NAME"], since: now)
    holder.issuer = issuer
    return SidecarConfiguration(
      key: key, token: Token(token), gracePeriod: gracePeriod, sharedDirectory: sharedDirectory,
      prerequisiteDirectories: prerequisiteDirectories, isWithdrawable: isWithdrawable,
      helperContainers: helperContainers, hasUnguardedContainers: hasUnguardedContainers,
      isInitOnly: isInitOnly, holder: holder)
  }
}
