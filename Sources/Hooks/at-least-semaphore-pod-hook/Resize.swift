import ArgumentParser
import Coordination
import HookStatus
import PodContract
import ServiceKit
import StoreAccess

/// The `resize` command, which changes the number of permits of a semaphore.
struct Resize: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Changes the number of permits of a semaphore.",
    discussion: """
      A lower number takes effect as holders finish; no Pod is stopped. The next Pod that requests \
      a permit resets the number to the value of its annotation.
      """)

  @Argument(help: "The semaphore: <namespace>/<key>.", transform: NamespacedKey.argument)
  var key: NamespacedKey

  @Argument(help: "The number of permits.", transform: Self.length)
  var length: Int

  @OptionGroup var semaphores: SemaphoreCommandOptions

  private static func length(_ text: String) throws -> Int {
    let format = OptionFormat.integer(in: PermitTerms.lengthRange)
    if let length = try format.parse(text) { return length }
    OptionContext.reject(UsageError(argument: "LENGTH", value: text, allowed: format.allowed))
    return 1
  }

  func run() async throws {
    if semaphores.queue.locks.usesLeases, length > LeaseStoreConfiguration.maximumPermits {
      throw UsageError(
        argument: "LENGTH", value: String(length),
        allowed: "at most \(LeaseStoreConfiguration.maximumPermits) with Leases; for more "
          + "permits, run the hook with Redis")
    }
    let counts = try await semaphores.withInspection { [key, length] inspection in
      try await inspection.resize(key, to: length)
    }
    let permits = "\(length) \(length == 1 ? "permit" : "permits")"
    print("\(key): \(permits), \(counts.inFlight) in use, \(counts.free) free")
  }
}
