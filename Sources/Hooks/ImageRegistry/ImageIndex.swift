import JSON

/// The manifests of an index that run on Linux: the first of each architecture.
struct ImageIndex: Sendable {
  /// More than Go has architectures, which bounds the memory of caches.
  static let maximumEntries = 24

  private(set) var entries: [(architecture: String, digest: ContentDigest)] = []

  init(_ descriptors: [JSONNode]) {
    for descriptor in descriptors where entries.count < Self.maximumEntries {
      // Attestations have the platform unknown/unknown. An entry without a platform runs anywhere.
      let architecture = descriptor["platform"]?["architecture"]?.string ?? ""
      guard (descriptor["platform"]?["os"]?.string ?? "linux") == "linux",
        ImageDocument.manifestTypes.contains(descriptor["mediaType"]?.string ?? ""),
        architecture.utf8.count <= 63, manifest(of: architecture) == nil,
        let digest = ImageDocument.digest(of: descriptor)
      else { continue }
      entries.append((architecture, digest))
    }
  }

  /// Returns the manifests to compare: that of this architecture, or else those for amd64 and arm64, or else the
  /// first.
  func manifests(for architecture: String?) -> [ContentDigest] {
    if let selected = architecture.flatMap(manifest) { return [selected] }
    let common = ["amd64", "arm64"].compactMap(manifest)
    return common.isEmpty ? entries.prefix(1).map(\.digest) : common
  }

  private func manifest(of architecture: String) -> ContentDigest? {
    entries.first { $0.architecture == architecture }?.digest
  }
}
