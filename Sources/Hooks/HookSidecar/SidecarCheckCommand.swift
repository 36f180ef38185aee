package import ArgumentParser
import ServiceKit

/// The `sidecar check` command: the exec probe for Pods with `hostNetwork`.
package struct SidecarCheckCommand: AsyncParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "check",
    abstract: "Requests a probe path of a running sidecar and exits with 0 on status 200.",
    helpNames: [.short, .long])

  @Option(help: "The sidecar's probe address: host:port or unix:@name.")
  var probeAddress: String

  @Option(help: "The path to request, such as /startupz/<id>.")
  var path: String

  package init() {}

  /// Prints the probe's status and body.
  ///
  /// - Throws: `UsageError` for an invalid address, `FatalError` if the request fails, or
  ///   `ExitWithCode` unless the status is 200.
  package func run() async throws {
    guard let address = ListenAddress(probeAddress) else {
      throw UsageError("probe-address", value: probeAddress, allowed: ListenAddress.syntax)
    }
    // The kubelet has its own timeout.
    let timeout = .seconds(4) + (path.hasSuffix("?wait") ? SidecarRuntime.gateWait : .zero)
    let (status, body) = try await ProbeClient(address: address, path: path, timeout: timeout)
      .fetch()
    print("\(status) \(body)")
    if status != 200 { throw ExitWithCode(1) }
  }
}
