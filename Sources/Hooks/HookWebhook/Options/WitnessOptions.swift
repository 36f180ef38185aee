import ArgumentParser
import Coordination
import GrantFile
import PodContract
import ServiceKit

/// The `webhook` options with which a replica is a witness for locks in Leases.
package struct WitnessOptions: ParsableArguments, Sendable {
  @Option(
    "outage-tolerance-seconds", .integer(in: LockTerms.toleranceRange),
    help: """
      With Leases, holders outlast an outage of the API server of about five sixths of this. If a \
      holder and its witness fail together, the failover takes up to this long. A Pod can ask \
      for less.
      """)
  private var toleranceSeconds = 900

  @Option(
    "pod-ip", .string,
    help: "The address at which sidecars reach this replica. Without it, it is no witness.")
  private var address: String?

  @Option("node-name", .string, help: "The node that this replica runs on.")
  private var node: String?

  @Option(
    "state-directory", .directory,
    help: "Keeps the witness's key. It must outlast the container, and belong to one Pod.")
  private var directory: String?

  package init() {}

  package func validate() {
    guard address != nil, node == nil || directory == nil else { return }
    OptionContext.reject(
      UsageError(
        "pod-ip", value: address, allowed: "an address only with --node-name and --state-directory")
    )
  }

  /// The longest outage tolerance that a Pod gets, in seconds.
  package var maximumTolerance: Int { address == nil ? 0 : toleranceSeconds }

  /// Returns nil if the replica is no witness.
  ///
  /// - Parameter port: The port of the store API.
  func settings(replica: String, port: Int) -> Witness.Settings? {
    guard let address, let node, let directory else { return nil }
    return Witness.Settings(
      replica: replica, node: node, bootID: Boot.currentID, host: address,
      port: UInt16(clamping: port),
      directory: directory, maximumToleranceSeconds: toleranceSeconds)
  }
}
