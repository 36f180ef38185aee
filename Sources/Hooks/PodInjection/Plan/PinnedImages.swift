/// The images and commands that one Pod has run. A Pod that replaces it during a release gets the same ones,
/// because a tag may have moved to the very image that is failing.
package struct PinnedImages: Sendable, Hashable {
  /// Every replica keeps one value for each Pod of a Deployment, so its size is bounded.
  private static let maximumContainers = 16
  private static let maximumCommandBytes = 8 << 10
  private static let maximumImageBytes = 512

  /// `NAME:TAG@DIGEST`, by container.
  private var images: [String: String] = [:]
  private let commands: String?

  /// - Parameter resolvedCommands: The Pod's annotation `resolved-commands`.
  package init(resolvedCommands: String?) {
    commands = resolvedCommands.flatMap { $0.utf8.count <= Self.maximumCommandBytes ? $0 : nil }
  }

  package var isEmpty: Bool { images.isEmpty }

  /// Adds a container, if its digest is known.
  ///
  /// - Parameters:
  ///   - image: The `image` of its spec.
  ///   - imageID: The `imageID` of its status. A digest of another repository is ignored, because no registry
  ///     may have it, as for an image that was imported into the node.
  package mutating func add(container: String, image: String, imageID: String) {
    guard images.count < Self.maximumContainers,
      max(image.utf8.count, imageID.utf8.count, container.utf8.count) <= Self.maximumImageBytes
    else { return }
    if image.contains("@") {
      images[container] = image
      return
    }
    let parts = imageID.split(separator: "@")
    guard parts.count == 2, parts[1].hasPrefix("sha") else { return }
    let tag = Self.nameAndTag(of: image).drop { $0 != ":" }
    let repository = image.dropLast(tag.count)
    // A runtime completes a short name with a registry.
    guard parts[0] == repository || parts[0].hasSuffix("/\(repository)") else { return }
    images[container] = "\(image)@\(parts[1])"
  }

  /// Pins the containers that name the same image and tag.
  func apply(to containers: inout [ContainerPlan]) {
    let records = commands.flatMap { ImageCommands.parse($0, allowsImage: true) } ?? [:]
    for (index, plan) in containers.enumerated() where !plan.command.image.contains("@") {
      // Another webhook may have redirected the earlier Pod's image to a mirror.
      guard let parts = images[plan.container.name]?.split(separator: "@"), parts.count == 2,
        Self.nameAndTag(of: parts[0]) == Self.nameAndTag(of: plan.command.image)
      else { continue }
      containers[index].command.pin(to: parts[1], record: records[plan.container.name])
    }
  }

  private static func nameAndTag(of image: some StringProtocol) -> String {
    image.split(separator: "/").last.map { String($0) } ?? ""
  }
}
