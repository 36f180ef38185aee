/// The range and the preconditions of a read (RFC 9110).
package struct ReadRequest: Sendable, Hashable {
  /// Nil requests the whole value.
  package var range: ByteRangeRequest?
  /// `If-Range`: unless it matches, the range is ignored and the whole value is read.
  package var rangeValidator: RangeValidator?
  package var conditions: ReadConditions
  /// Whether a ``CachingObjectStore`` must ask its origin.
  package private(set) var isUncached = false

  /// Requests the whole value as the store itself has it now.
  package static var uncached: ReadRequest {
    var request = ReadRequest()
    request.isUncached = true
    return request
  }

  package init(
    range: ByteRangeRequest? = nil, rangeValidator: RangeValidator? = nil,
    conditions: ReadConditions = ReadConditions()
  ) {
    self.range = range
    self.rangeValidator = rangeValidator
    self.conditions = conditions
  }

  /// Resolves the requested range for a value.
  package func range(of info: ObjectInfo) -> RangeSelection {
    guard let range, rangeValidator?.isValid(for: info) ?? true else { return .whole }
    guard let bytes = range.bytes(of: info.size) else { return .unsatisfiable }
    return .part(bytes)
  }

  package enum RangeSelection: Sendable, Hashable {
    case whole
    case part(Range<Int>)
    case unsatisfiable
  }

  /// Applies the preconditions and the range to a value's metadata, which is nil for a missing key.
  package func evaluate(against info: ObjectInfo?) -> HeadResult {
    guard let info else { return conditions.requiresValue ? .conditionFailed : .missing }
    switch conditions.evaluate(against: info) {
    case .failed: return .conditionFailed
    case .notModified: return .notModified(info)
    case .satisfied: break
    }
    switch range(of: info) {
    case .whole: return .content(info, .whole)
    case .part(let bytes): return .content(info, .range(bytes))
    case .unsatisfiable: return .unsatisfiable(info)
    }
  }
}

/// A single range of a `Range: bytes=` header (RFC 9110, section 14.1.2).
package enum ByteRangeRequest: Sendable, Hashable {
  case from(Int)
  case closed(ClosedRange<Int>)
  /// The given number of bytes at the end.
  case suffix(Int)

  /// Returns the offsets within a value of `size` bytes, or nil if the range is unsatisfiable.
  package func bytes(of size: Int) -> Range<Int>? {
    switch self {
    case .from(let start): start < size ? start..<size : nil
    case .closed(let range):
      range.lowerBound < size
        ? range.lowerBound..<(range.upperBound < size ? range.upperBound + 1 : size) : nil
    case .suffix(let count): count > 0 && size > 0 ? max(0, size - count)..<size : nil
    }
  }
}

/// `If-Range` (RFC 9110, section 13.1.5).
package enum RangeValidator: Sendable, Hashable {
  case etag(ETag)
  /// Matches no version, like a weak tag or a date.
  case never

  package func isValid(for info: ObjectInfo) -> Bool {
    switch self {
    case .etag(let tag): tag == info.etag
    case .never: false
    }
  }
}

/// The preconditions of a read (RFC 9110, section 13). Times are in seconds since 1970.
package struct ReadConditions: Sendable, Hashable {
  package var ifMatch: ETagCondition?
  package var ifNoneMatch: ETagCondition?
  package var ifModifiedSince: Int64?
  package var ifUnmodifiedSince: Int64?

  package init(
    ifMatch: ETagCondition? = nil, ifNoneMatch: ETagCondition? = nil,
    ifModifiedSince: Int64? = nil, ifUnmodifiedSince: Int64? = nil
  ) {
    self.ifMatch = ifMatch
    self.ifNoneMatch = ifNoneMatch
    self.ifModifiedSince = ifModifiedSince
    self.ifUnmodifiedSince = ifUnmodifiedSince
  }

  package enum Outcome: Sendable, Hashable {
    case satisfied
    case notModified
    case failed
  }

  /// Evaluates the preconditions in the order of RFC 9110, section 13.2.2.
  package func evaluate(against info: ObjectInfo) -> Outcome {
    if let ifMatch {
      if !ifMatch.matches(info.etag) { return .failed }
    } else if let ifUnmodifiedSince, info.modified > ifUnmodifiedSince {
      return .failed
    }
    if let ifNoneMatch {
      if ifNoneMatch.matches(info.etag) { return .notModified }
    } else if let ifModifiedSince, info.modified <= ifModifiedSince {
      return .notModified
    }
    return .satisfied
  }

  /// Whether a missing key fails the preconditions.
  package var requiresValue: Bool { ifMatch != nil }
}
