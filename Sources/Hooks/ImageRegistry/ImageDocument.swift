import JSON

/// The part of an image's configuration that says how to run it.
package struct ImageConfiguration: Sendable, Hashable {
  /// `ENTRYPOINT`; may be empty.
  package let entrypoint: [String]
  /// `CMD`; may be empty.
  package let arguments: [String]
  /// `STOPSIGNAL`, as it was written.
  package let stopSignal: String?
}

/// What a look-up needs from one of an image's JSON documents, in OCI or Docker schema 2 format.
///
/// See https://github.com/opencontainers/image-spec/blob/main/spec.md.
enum ImageDocument: Sendable {
  case index(ImageIndex)
  case manifest(configuration: ContentDigest)
  case configuration(ImageConfiguration)

  /// What registries accept as a manifest, and CRI-O as a configuration.
  static let maximumBytes = 4 << 20
  /// Bounds the memory of caches.
  private static let maximumCommandBytes = 16 << 10

  static let manifestTypes = [
    "application/vnd.oci.image.index.v1+json", "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
  ]
  private static let configurationTypes = [
    "application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json",
    "application/octet-stream",
  ]

  init(parsing bytes: [UInt8]) throws(RegistryError) {
    guard let root = try? JSONDocument(parsing: bytes, limits: .init(values: 1 << 18)).root else {
      throw RegistryError(.invalid, "the registry sent a document that is not JSON")
    }
    if let entries = root["manifests"]?.elements {
      self = .index(ImageIndex(entries))
    } else if root["rootfs"] != nil {
      guard ["linux", ""].contains(root["os"]?.string ?? "") else { throw Self.notForLinux }
      self = .configuration(try Self.configuration(root["config"]))
    } else if let descriptor = root["config"], let digest = Self.digest(of: descriptor),
      Self.configurationTypes.contains(descriptor["mediaType"]?.string ?? "")
    {
      self = .manifest(configuration: digest)
    } else {
      throw Self.notAnImage
    }
  }

  static let notForLinux = RegistryError(.invalid, "the image is not for Linux")
  static let notAnImage = RegistryError(
    .invalid, "it is not a container image in OCI or Docker schema 2 format")

  static func digest(of descriptor: JSONNode) -> ContentDigest? {
    descriptor["digest"]?.string.flatMap { ContentDigest($0) }
  }

  private static func configuration(_ node: JSONNode?) throws(RegistryError) -> ImageConfiguration {
    let (entrypoint, arguments, signal) = (node?["Entrypoint"], node?["Cmd"], node?["StopSignal"])
    let size = [entrypoint, arguments, signal].reduce(0) { $0 + ($1?.rawBytes.count ?? 0) }
    guard size <= maximumCommandBytes else {
      throw RegistryError(.invalid, "its command has more than \(maximumCommandBytes) bytes")
    }
    return ImageConfiguration(
      entrypoint: try words(entrypoint), arguments: try words(arguments),
      stopSignal: signal?.string.flatMap { $0.isEmpty ? nil : $0 })
  }

  private static func words(_ node: JSONNode?) throws(RegistryError) -> [String] {
    guard let node else { return [] }
    let words = node.elements.compactMap(\.string)
    guard node.isArray, words.count == node.elements.count, words.count <= 256 else {
      throw RegistryError(.invalid, "its Entrypoint or Cmd is not a list of at most 256 strings")
    }
    return words
  }
}

extension JSONNode {
  /// Reads a member as container runtimes do with Go's decoder: the name's case is ignored, the
  /// last occurrence wins, and null counts as missing.
  subscript(name: String) -> JSONNode? {
    let name = name.lowercased()
    let value = members.last { $0.key.lowercased() == name }?.value
    return value?.isNull == true ? nil : value
  }
}
