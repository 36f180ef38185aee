import ArgumentParser
import ServiceKit

/// The `webhook` option with which the controller moves disks from dead nodes.
package struct DiskOptions: ParsableArguments, Sendable {
  @Option(
    "revoking-drivers", .strings,
    help: """
      The CSI drivers whose detach takes a disk from a node that still runs. The controller moves \
      their ReadWriteOnce volumes from an unreachable node once the lock has expired. Any other \
      driver in this list can corrupt its disks. The chart sets it from revokingDrivers.
      """)
  var revokingDrivers: [String] = []

  package init() {}
}
