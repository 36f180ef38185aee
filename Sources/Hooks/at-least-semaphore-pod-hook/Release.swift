import ArgumentParser
import Coordination
import HookCommands
import PodContract
import ServiceKit
import StoreAccess

/// The `release` command, which manually frees a semaphore permit.
struct Release: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Releases a Pod's permit manually.",
    discussion: """
      Either --value or --pod is required.
      The Pod notices at its next renewal, and acquires another permit or stops. Until then, one \
      extra Pod can run.
      """)

  @Argument(help: "The semaphore: <namespace>/<key>.", transform: NamespacedKey.argument)
  var key: NamespacedKey

  @Option(help: "The permit's token, which is the second argument of the Pod's sidecar.")
  var value: String?

  @Option(help: "The Pod, as `status` shows it.")
  var pod: String?

  @OptionGroup var semaphores: SemaphoreCommandOptions

  func validate() throws {
    if (value == nil) == (pod == nil) {
      throw ValidationError("exactly one of --value PERMIT and --pod NAME is required.")
    }
  }

  func run() async throws {
    let permits: [KeyRecord.Grant] = try await semaphores.makeInspection().run {
      [key, value, pod] inspection in
      guard let value else { return try await inspection.release(key, pod: pod ?? "") }
      return try await inspection.release(key, token: Token(value)).map { [$0] } ?? []
    }
    for permit in permits {
      let holder = permit.holder.map { "Pod \($0.displayName)" } ?? "an unknown holder"
      print("released the permit of \(holder)")
    }
    if permits.isEmpty {
      let problem = pod.map { "Pod \($0) holds no permit" } ?? "no Pod holds that permit"
      throw FatalError("not released: \(problem) of \(key)")
    }
  }
}
