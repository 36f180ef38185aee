import Coordination
import Core
import JSON
import Synchronization

/// Finds the commands of containers that have no `command`: in the `image-commands` annotation, in
/// the record of an earlier admission, or in the image's registry.
struct CommandResolver {
  private typealias Lookup = Result<ImageCommand, ImageLookupError>

  /// A container whose command was not found.
  struct Unknown {
    let name: String
    let reason: String
    var isTimeout = false
  }

  /// `nil` if look-ups are off.
  let images: (any ImageLookup)?
  let annotated: [String: ImageCommand]
  let pod: PodManifest
  let namespace: String
  let time: any TimeSource
  /// When all look-ups must have ended.
  let deadline: Duration

  /// Fills in the commands of the supervised containers.
  ///
  /// - Returns: The containers whose command is still unknown.
  func resolve(_ plans: inout [ContainerPlan]) async throws -> [Unknown] {
    var unknown: [Unknown] = []
    var pending: [Int] = []
    for (index, plan) in plans.enumerated() where plan.isSupervised && plan.command.needsResolution
    {
      if let known = annotated[plan.container.name] ?? plan.command.earlierLookup {
        plans[index].command.resolve(with: known)
      } else if try plan.container.node.field("imagePullPolicy")?.string == "Never" {
        // The node's image can differ from the registry's.
        unknown.append(Unknown(name: plan.container.name, reason: "its imagePullPolicy is Never"))
      } else {
        pending.append(index)
      }
    }
    guard !pending.isEmpty else { return unknown }
    let results = try await lookUp(Set(pending.map { plans[$0].command.image }))
    for index in pending {
      let name = plans[index].container.name
      switch results[plans[index].command.image] {
      case .success(let command): plans[index].command.resolve(with: command)
      case .failure(let error):
        unknown.append(Unknown(name: name, reason: error.description, isTimeout: error.isTimeout))
      case nil: unknown.append(Unknown(name: name, reason: "this webhook does not look up images"))
      }
    }
    return unknown
  }

  private func lookUp(_ references: Set<String>) async throws -> [String: Lookup] {
    guard let images else { return [:] }
    let secrets = try (pod.spec?.field("imagePullSecrets")?.elements ?? []).compactMap {
      try $0.field("name")?.string
    }
    let results = Mutex<[String: Lookup]>([:])
    await concurrentForEach(Array(references)) { [namespace, time, deadline] image in
      let result: Lookup
      do throws(ImageLookupError) {
        result = .success(
          try await images.command(
            ofImage: image, pullSecrets: secrets, namespace: namespace,
            timeout: max(deadline - time.now, .zero)))
      } catch {
        result = .failure(error)
      }
      results.withLock { $0[image] = result }
    }
    return results.withLock { $0 }
  }
}
