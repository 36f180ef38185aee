package import ArgumentParser
import Coordination
package import ServiceKit

/// The options of the sidecar that holds a Pod's lock or semaphore permit. The fence is how the
/// application is stopped if that is lost.
package struct SidecarOptions: ParsableArguments {
  @Option(help: "Seconds from SIGTERM until the kubelet sends SIGKILL (default: 10).")
  package var terminationGracePeriodSeconds: String?

  @Option(help: "Where to serve probes: host:port or unix:@name (default: the hook's port).")
  package var probeAddress: String?

  @Option(
    help: """
      A Pod directory for state that survives sidecar restarts, and that the supervisors read \
      (default: /dev/shm).
      """,
    completion: .directory)
  package var sharedDirectory: String?

  @Option(
    help: """
      The shared directory of another hook's sidecar, whose lock or permit the Pod must hold \
      first. Repeatable.
      """,
    completion: .directory)
  package var prerequisiteDirectory: [String] = []

  package init() {}

  /// The maximum of `--termination-grace-period-seconds`.
  static let maximumGracePeriod = 31_536_000

  /// Resolves the configuration and the probe address. Errors are recorded in `reader`.
  ///
  /// - Parameters:
  ///   - keyArgument: The first positional argument, with its name for error messages.
  ///   - token: The second positional argument, likewise.
  ///   - environment: Provides `POD_UID`, `POD_NAME` and `NODE_NAME` from the downward API.
  ///   - now: Unix time in seconds.
  package func resolve(
    _ reader: inout OptionReader, key keyArgument: (name: String, value: String),
    token: (name: String, value: String), defaultPort: Int,
    environment: [String: String], now: Int
  ) -> (SidecarConfiguration, ListenAddress) {
    let key = NamespacedKey(parsing: keyArgument.value)
    if key == nil {
      reader.rejectArgument(
        keyArgument.name, value: keyArgument.value, allowed: "<namespace>/<key>")
    }
    if token.value.isEmpty || token.value.contains(where: \.isWhitespace) {
      reader.rejectArgument(token.name, value: nil, allowed: "a token without white space")
    }
    let podUID = environment["POD_UID"] ?? ""
    if podUID.isEmpty || podUID.contains(where: \.isWhitespace) {
      reader.rejectVariable(
        "POD_UID", value: nil, allowed: "the UID of the Pod, without white space")
    }
    let configuration = SidecarConfiguration(
      key: key ?? NamespacedKey(namespace: "", key: ""), token: Token(token.value),
      gracePeriod: .seconds(
        reader.integer(
          "termination-grace-period-seconds", flag: terminationGracePeriodSeconds, default: 10,
          in: 0...Self.maximumGracePeriod)),
      sharedDirectory: reader.string(
        "shared-directory", flag: sharedDirectory, default: "/dev/shm"),
      prerequisiteDirectories: prerequisiteDirectory,
      holder: Holder(
        pod: environment["POD_NAME"] ?? "", podUID: podUID, node: environment["NODE_NAME"],
        since: now))
    let address = reader.address(
      "probe-address", flag: probeAddress, default: .tcp(host: "", port: defaultPort))
    return (configuration, address)
  }
}
