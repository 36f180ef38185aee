/// What became of a read.
package enum ReadResult {
  case content(ObjectInfo, ReadPart, any ObjectContent)
  case notModified(ObjectInfo)
  /// `If-Match` or `If-Unmodified-Since` does not hold; also `If-Match` on a key without a value.
  case conditionFailed
  /// The value has nothing of the range.
  case unsatisfiable(ObjectInfo)
  case missing

  /// - Parameter answer: any but `content`.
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

/// What became of the question what a read would give.
package enum HeadResult: Sendable, Hashable {
  case content(ObjectInfo, ReadPart)
  case notModified(ObjectInfo)
  case conditionFailed
  case unsatisfiable(ObjectInfo)
  case missing
}

/// How much of a value an answer holds.
package enum ReadPart: Sendable, Hashable {
  case whole
  /// Not empty.
  case range(Range<Int>)

  /// The bytes that it stands for.
  package func range(of info: ObjectInfo) -> Range<Int> {
    switch self {
    case .whole: 0..<info.size
    case .range(let range): range
    }
  }
}
