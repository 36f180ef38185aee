import Core
import HookFacts
import JSON
import Kubernetes
import Logging
import PodContract
import PodInjection

/// Sends the request of a ``Lookup`` to the API server.
struct LookupResolver: Sendable {
  /// The time for all requests of one lookup.
  private static let timeout = Duration.seconds(10)
  /// The note of an Event has room for 1 KiB.
  private static let maximumNames = 6

  let client: KubernetesClient
  let identity: HookIdentity
  /// The CSI drivers whose detach revokes access.
  let drivers: Set<String>
  /// Whether a sidecar with these CAs accepts the webhook's certificate.
  let isTrusted: @Sendable (_ trustBundle: String) -> Bool
  let isServing: PodQuestion
  let time: any TimeSource
  let logger: Logger

  /// Asks whether a Pod without the sidecar runs its application.
  static func isServing(_ client: KubernetesClient) -> PodQuestion {
    PodQuestion(client) { try !$0.isBeingDeleted && MainContainer.runs(in: $0) }
  }

  /// Logs a failure, and returns ``Lookup/Answer/unknown`` for it.
  func answer(_ lookup: Lookup, for key: NamespacedKey) async -> Lookup.Answer {
    do {
      return try await time.withDeadline(time.now + Self.timeout) { try await send(lookup) }
    } catch {
      if Task.isCancelled { return .unknown }
      logger.warning("Pods could not be read", metadata: ["key": "\(key)", "reason": "\(error)"])
      return .unknown
    }
  }

  /// Answers the lookups of a namespace's Events with one list. Logs a failure, and returns no answer for it.
  @Sendable func warnings(_ lookups: Set<Lookup>, in namespace: String) async
    -> [Lookup: Lookup.Answer]
  {
    do {
      return try await time.withDeadline(time.now + Self.timeout) {
        var search = WarningSearch(lookups)
        try await WarningEvent.list(in: namespace, about: search.onlyUID, with: client) {
          search.add($0)
        }
        return search.answers
      }
    } catch {
      if Task.isCancelled { return [:] }
      logger.warning(
        "Events could not be read", metadata: ["namespace": "\(namespace)", "reason": "\(error)"])
      return [:]
    }
  }

  private var disks: DiskClient { DiskClient(client, drivers: drivers, of: identity) }

  private func send(_ lookup: Lookup) async throws -> Lookup.Answer {
    switch lookup {
    case .isGone(let pod):
      return try await client.pod(pod, isMetadataOnly: true) == nil ? .yes : .no
    case .hasObsoleteCA(let pod):
      let bundle = try await client.pod(pod)?
        .variable(StoreRoute.trustBundleVariable, ofContainer: identity.containerName)
      return bundle.map(isTrusted) == false ? .yes : .no
    case .isServing(let pod):
      return try await isServing.answer(for: pod) ? .yes : .no
    case .unguardedPods(let workload):
      return .pods(try await unguardedPods(of: workload))
    case .volumeNode(let pod):
      return try await WorkloadClient(client).volumeNode(of: pod).map(Lookup.Answer.message) ?? .no
    case .unsafeVolume(let pod): return try await check(volumesOf: pod)
    case .disks(let pod, let nodes): return .disks(try await disks.usage(of: pod, on: nodes))
    case .sharedSettings(let first, let second):
      let shared = try await settings(of: first).intersection(settings(of: second))
      return .names(shared.sorted().prefix(Self.maximumNames).map { $0.truncated(toBytes: 80) })
    case .warning(let object, _, _):
      return await warnings([lookup], in: object.namespace)[lookup] ?? .unknown
    }
  }

  private func check(volumesOf pod: ObjectReference) async throws -> Lookup.Answer {
    let finding = try await VolumeClient(client).check(volumesOf: pod)
    if case .unsafe(let problem) = finding { return .message(problem) }
    let obstacle = identity.isLock ? try await disks.obstacle(toMoving: pod) : nil
    if identity.isLock, obstacle == nil { return .movable }
    guard case .unsafeOnceDeleted(let problem) = finding else {
      return obstacle.map(Lookup.Answer.immovable) ?? .no
    }
    return .message(obstacle.map { "\($0). \(problem)" } ?? problem)
  }

  private func unguardedPods(of workload: WorkloadReference) async throws -> UnguardedPods {
    let search = WorkloadSearch(client: client, identity: identity)
    let found = try await search.unguardedPods(of: workload)
    var pods = found.pods
    for reference in found.first where !pods.isServing {
      pods.isServing = (try? await isServing.answer(for: reference)) == true
    }
    return pods
  }

  private func settings(of workload: WorkloadReference) async throws -> Set<String> {
    let object = try await WorkloadClient(client).object(workload)
    return try SettingsObjects.names(in: object?.field("spec", "template", "spec"))
  }
}
