/// A kind of key that is valid in S3, but not on a server that maps keys to file paths.
enum S3KeyRestriction: Sendable, Hashable, CaseIterable, CustomStringConvertible {
  case emptySegment
  case leadingSlash
  case trailingSlash
  case backslash
  case longSegment
  case minioDirectorySuffix
  case seaweedUploads
  case seaweedVersions

  private static let slash = UInt8(ascii: "/")
  private static let maximumSegmentBytes = 255

  var description: String {
    switch self {
    case .emptySegment: "keys that begin with / or contain //"
    case .leadingSlash: "keys that begin with /"
    case .trailingSlash: "keys that end with /"
    case .backslash: "keys that contain a backslash"
    case .longSegment: "keys with more than \(Self.maximumSegmentBytes) bytes between slashes"
    case .minioDirectorySuffix: "keys with a segment that ends with __XLDIR__"
    case .seaweedUploads: "keys with the segment .uploads"
    case .seaweedVersions: "keys that contain .versions/"
    }
  }

  /// A key of this kind. The restriction is lifted if the server stores and lists it unchanged.
  /// Nil if no such key fits into the probe's directory.
  var sample: String? {
    switch self {
    case .emptySegment: "empty//segment"
    case .leadingSlash: nil
    case .trailingSlash: "trailing/"
    case .backslash: "back\\slash"
    case .longSegment: String(repeating: "x", count: Self.maximumSegmentBytes + 1)
    case .minioDirectorySuffix: "suffix__XLDIR__"
    case .seaweedUploads: ".uploads/key"
    case .seaweedVersions: "key.versions/key"
    }
  }

  /// Whether the server may resolve such a key to the object of a different key.
  var isAmbiguous: Bool {
    switch self {
    case .emptySegment, .leadingSlash, .trailingSlash, .backslash, .minioDirectorySuffix: true
    case .longSegment, .seaweedUploads, .seaweedVersions: false
    }
  }

  var error: ObjectStoreError {
    ObjectStoreError(.invalidKey, "this S3 server does not support \(description)")
  }

  func applies(to key: ObjectKey) -> Bool {
    let bytes = key.text.utf8
    func segments() -> [Substring.UTF8View] { bytes.split(separator: Self.slash) }
    func ends(_ segment: Substring.UTF8View, with suffix: String) -> Bool {
      segment.reversed().starts(with: suffix.utf8.reversed())
    }
    switch self {
    case .emptySegment:
      return bytes.first == Self.slash
        || zip(bytes, bytes.dropFirst()).contains { $0.0 == Self.slash && $0.1 == Self.slash }
    case .leadingSlash: return bytes.first == Self.slash
    case .trailingSlash: return bytes.last == Self.slash
    case .backslash: return bytes.contains(UInt8(ascii: "\\"))
    case .longSegment: return segments().contains { $0.count > Self.maximumSegmentBytes }
    case .minioDirectorySuffix: return segments().contains { ends($0, with: "__XLDIR__") }
    case .seaweedUploads: return segments().contains { $0.elementsEqual(".uploads".utf8) }
    case .seaweedVersions: return segments().dropLast().contains { ends($0, with: ".versions") }
    }
  }
}
