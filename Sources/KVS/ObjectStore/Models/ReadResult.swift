/// The result of reading a key from the storage backend.
package enum ReadResult {
  case content(ObjectInfo, ReadPart, any ObjectContent)
  case notModified(ObjectInfo)
  /// `If-Match` or `If-Unmodified-Since` failed. `If-Match` also fails for a missing key.
  case conditionFailed
  /// The range lies outside the value.
  case unsatisfiable(ObjectInfo)
  case missing

  /// Converts any result other than `content`.
  package init(withoutContent result: HeadResult) {
    self =
      switch result {
      case .notModified(let info): .notModified(info)
      case .conditionFailed: .conditionFailed
      case .unsatisfiable(let info): .unsatisfiable(info)
      case .missing, .content: .missing
      }
  }
}

/// The result of a metadata read: a ``ReadResult`` without the content.
package enum HeadResult: Sendable, Hashable {
  case content(ObjectInfo, ReadPart)
  case notModified(ObjectInfo)
  case conditionFailed
  case unsatisfiable(ObjectInfo)
  case missing

  /// The value's metadata, or nil if it is missing or a precondition failed.
  package var info: ObjectInfo? {
    switch self {
    case .content(let info, _), .notModified(let info), .unsatisfiable(let info): info
    case .conditionFailed, .missing: nil
    }
  }
}

/// The portion of a value that a read returns.
package enum ReadPart: Sendable, Hashable {
  case whole
  /// A non-empty byte range.
  case range(Range<Int>)

  /// Returns the byte offsets within a value.
  package func range(of info: ObjectInfo) -> Range<Int> {
    switch self {
    case .whole: 0..<info.size
    case .range(let range): range
    }
  }
}
