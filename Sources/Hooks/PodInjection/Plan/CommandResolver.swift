import Core
import JSON

/// Finds the commands of containers that have no `command`: in the `image-commands` annotation, in
/// the record of an earlier admission, or in the image's registry.
struct CommandResolver {
  /// A container whose command was not found.
  struct Unknown {
    let name: String
    let reason: String
    var isTemporary = false
  }

  /// Limits what look-ups add to one Pod, so that a small request cannot cause a large response.
  private static let maximumBytes = 64 << 10

  let annotated: [String: ImageCommand]
  let pod: PodManifest

  /// Fills in the commands of the supervised containers.
  ///
  /// - Returns: The containers whose command is still unknown.
  func resolve(
    _ plans: inout [ContainerPlan], lookUp: PodPlanner.LookUp
  ) async throws -> [Unknown] {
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
    let secrets = try (pod.spec?.field("imagePullSecrets")?.elements ?? []).compactMap {
      try $0.field("name")?.string
    }
    let results = await lookUp(
      Set(pending.map { plans[$0].command.image }), secrets, try NodeArchitecture.selected(by: pod))
    var bytes = 0
    for index in pending {
      let name = plans[index].container.name
      var result = results[plans[index].command.image]
      // The kubelet runs an image that its node has, whatever the registry says.
      if case .failure(let error) = result, let known = error.lastKnown,
        try plans[index].container.node.field("imagePullPolicy")?.string == "IfNotPresent"
      {
        result = .success(known)
      }
      switch result {
      case .success(let command):
        bytes += command.encodedSize
        if bytes <= Self.maximumBytes {
          plans[index].command.resolve(with: command)
        } else {
          let reason = "the commands of the Pod's images exceed \(Self.maximumBytes) bytes in total"
          unknown.append(Unknown(name: name, reason: reason))
        }
      case .failure(let error):
        unknown.append(
          Unknown(name: name, reason: error.description, isTemporary: error.isTemporary))
      case nil: unknown.append(Unknown(name: name, reason: "this webhook does not look up images"))
      }
    }
    return unknown
  }
}
