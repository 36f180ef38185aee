package import Core
import Kubernetes
package import Logging
import PodInjection
import ServiceLifecycle
package import StoreAccess
import Synchronization

/// Keeps the commands of images in ConfigMaps, so that a new replica can admit Pods while a
/// registry is unavailable.
///
/// Each namespace has its own ConfigMap, in the hook's namespace. Writes happen in the background,
/// in rounds that have one write for each namespace.
package final class ImageArchive: Service {
  private struct State {
    var pending = PendingImageChanges()
    /// A hash of each entry's latest change, so that a repeated result causes no request.
    var recent: [String: Int] = [:]
    var recentExpiry = Duration.zero
    var hasWarned = false
  }

  /// The longest that an admission waits for the archive.
  static let readTimeout = Duration.milliseconds(500)
  private static let reads = 16
  private static let writeTimeout = Duration.seconds(5)
  private static let roundInterval = Duration.seconds(1)
  private static let retryTimeout = Duration.seconds(600)
  /// Short, because another replica can change an entry, and a namespace can be created again.
  private static let recentLifetime = Duration.seconds(60)
  private static let recentCapacity = 4096

  private let configMaps: TenantConfigMaps
  private let share: FairShare
  private let time: any TimeSource
  private let logger: Logger
  private let state = Mutex(State())
  private let wakeup = WakeupSignal()

  /// Returns nil, and logs a warning, without access to the API server.
  ///
  /// - Parameter service: The name of the webhook's Service, with which the ConfigMaps' names start.
  package static func make(
    service: String, cluster: ClusterAccess, time: any TimeSource, logger: Logger
  ) -> ImageArchive? {
    guard let client = cluster.makeClient(maximumConnections: reads + 1) else {
      warn(logger, reason: cluster.unavailableReason)
      return nil
    }
    let configMaps = TenantConfigMaps(
      client: client, namespace: cluster.namespace, prefix: "\(service)-images")
    return ImageArchive(configMaps, time: time, logger: logger)
  }

  private init(_ configMaps: TenantConfigMaps, time: any TimeSource, logger: Logger) {
    self.configMaps = configMaps
    self.time = time
    self.logger = logger
    share = FairShare("reads of saved images", slots: Self.reads, waitingPerKey: 512, time: time)
  }

  /// Returns the saved command of the first key that has one, or nil if there is none or it cannot be read in time.
  func command(for keys: [String], in namespace: String, timeout: Duration) async -> ImageCommand? {
    let deadline = time.now + min(timeout, Self.readTimeout)
    do {
      let snapshot: TenantConfigMaps.Snapshot? = try await share.run(
        for: namespace, deadline: deadline
      ) {
        try await self.configMaps.read(namespace, timeout: deadline - self.time.now)
      }
      return keys.compactMap(ArchivedImages(snapshot?.data ?? [:]).command(for:)).first
    } catch {
      if let failure = error as? KubernetesError { report(failure) }
      return nil
    }
  }

  /// Saves a command in the background.
  func save(_ command: ImageCommand, for key: String, in namespace: String) {
    let now = time.now
    let hash = command.hashValue
    let isNew = state.withLock { state -> Bool in
      if now >= state.recentExpiry || state.recent.count >= Self.recentCapacity {
        state.recent = [:]
        state.recentExpiry = now + Self.recentLifetime
      }
      return state.recent.updateValue(hash, forKey: "\(namespace)/\(key)") != hash
    }
    guard isNew else { return }
    let value = ArchivedImages.encode(command, savedAt: time.unixSeconds)
    let change = PendingImageChanges.Change(value: value, expiry: now + Self.retryTimeout)
    enqueue(change, for: key, in: namespace)
  }

  package func run() async throws {
    try? await cancelWhenGracefulShutdown { [self] in
      while true {
        try await wakeup.wait()
        await writeRound()
        try await time.sleep(for: Self.roundInterval)
      }
    }
    // A Pod may have been admitted just before the shutdown.
    _ = try? await time.withDeadline(time.now + .seconds(1)) { await self.writeRound() }
  }

  private func enqueue(_ change: PendingImageChanges.Change, for key: String, in namespace: String)
  {
    state.withLock { $0.pending.add(change, for: key, in: namespace) }
    wakeup.signal()
  }

  private func writeRound() async {
    let round = state.withLock { exchange(&$0.pending, with: PendingImageChanges()) }
    for (namespace, changes) in round.changes {
      do throws(KubernetesError) {
        try await write(changes, in: namespace)
      } catch {
        report(error)
        // Without the rights, only a later look-up tries again.
        if error.kind == .forbidden { continue }
        for (key, change) in changes where time.now < change.expiry {
          enqueue(change, for: key, in: namespace)
        }
      }
    }
  }

  private func write(
    _ changes: [String: PendingImageChanges.Change], in namespace: String
  ) async throws(KubernetesError) {
    guard let snapshot = try await configMaps.read(namespace, timeout: Self.writeTimeout) else {
      return
    }
    var images = ArchivedImages(snapshot.data)
    for (key, change) in changes { images.set(change.value, for: key) }
    guard images.data != snapshot.data else { return }
    images.trim()
    try await configMaps.replace(snapshot, with: images.data, timeout: Self.writeTimeout)
    state.withLock { $0.hasWarned = false }
  }

  /// Logs the first failure since the last write. Losing a race with another writer is no failure.
  private func report(_ error: KubernetesError) {
    if error.kind == .conflict || error.kind == .notFound || Task.isCancelled { return }
    if state.withLock({ exchange(&$0.hasWarned, with: true) }) { return }
    Self.warn(logger, reason: error.message)
  }

  private static func warn(_ logger: Logger, reason: String) {
    logger.warning(
      "image commands cannot be saved or restored, so a registry outage can block new Pods",
      metadata: ["reason": "\(reason)"])
  }
}
