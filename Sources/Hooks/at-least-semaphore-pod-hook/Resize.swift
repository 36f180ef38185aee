import ArgumentParser
import Coordination
import PodHook
import ServiceKit

/// The `resize` command, which changes the number of permits of a semaphore.
struct Resize: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Changes the number of permits of a semaphore.",
    discussion: """
      A lower number takes effect as holders finish; no Pod is stopped. The next Pod that requests \
      a permit resets the number to the value of its annotation.
      """)

  @Argument(help: "The semaphore: <namespace>/<key>.")
  var key: String

  @Argument(help: "The number of permits.")
  var length: String

  @OptionGroup(title: "Queue") var queue: QueueOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let semaphoreKey = NamespacedKey.read(key, &reader)
    let permitCount = Int(length).flatMap {
      PermitTerms.lengthRange.contains($0) ? $0 : nil
    }
    if permitCount == nil {
      reader.rejectArgument(
        "LENGTH", value: length,
        allowed: "a whole number from \(PermitTerms.lengthRange.lowerBound) to "
          + "\(PermitTerms.lengthRange.upperBound)")
    }
    let runner = InspectionRunner(store, queue, kubernetes, logging, &reader)
    if runner.usesLeases, let permitCount, permitCount > LeaseStoreConfiguration.maximumPermits {
      reader.rejectArgument(
        "LENGTH", value: length,
        allowed: "at most \(LeaseStoreConfiguration.maximumPermits) with Leases; for more "
          + "permits, run the hook with Redis or etcd")
    }
    try reader.finish()
    guard let semaphoreKey, let permitCount else { return }
    let counts = try await runner.run { try await $0.resize(semaphoreKey, to: permitCount) }
    let permits = "\(permitCount) \(permitCount == 1 ? "permit" : "permits")"
    print("\(semaphoreKey): \(permits), \(counts.inFlight) in use, \(counts.free) free")
  }
}
