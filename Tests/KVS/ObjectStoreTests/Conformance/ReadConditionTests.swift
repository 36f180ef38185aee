import ObjectStore
import Testing

@Suite("Object stores: read preconditions")
struct ReadConditionTests {
  /// RFC 9110, section 13.2.2.
  @Test("Preconditions are evaluated in the order of RFC 9110", arguments: conformanceKinds)
  func conditions(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let info = try await store.putAndVerify("key", "value")
      let same = ETagCondition.oneOf([info.etag])
      let other = ETagCondition.oneOf([try #require(ETag("other"))])
      let (before, at) = (info.modified - 1, info.modified)
      let cases: [(ReadConditions, ReadConditions.Outcome)] = [
        (ReadConditions(ifMatch: same), .satisfied),
        (ReadConditions(ifMatch: .any), .satisfied),
        (ReadConditions(ifMatch: other), .failed),
        (ReadConditions(ifMatch: .oneOf([])), .failed),
        (ReadConditions(ifNoneMatch: same), .notModified),
        (ReadConditions(ifNoneMatch: .any), .notModified),
        (ReadConditions(ifNoneMatch: other), .satisfied),
        (ReadConditions(ifModifiedSince: at), .notModified),
        (ReadConditions(ifModifiedSince: before), .satisfied),
        (ReadConditions(ifUnmodifiedSince: at), .satisfied),
        (ReadConditions(ifUnmodifiedSince: before), .failed),
        // An ETag condition takes precedence over a date.
        (ReadConditions(ifMatch: same, ifUnmodifiedSince: before), .satisfied),
        (ReadConditions(ifNoneMatch: other, ifModifiedSince: at), .satisfied),
        (ReadConditions(ifNoneMatch: same, ifModifiedSince: before), .notModified),
        // A failed precondition takes precedence over "not modified".
        (ReadConditions(ifMatch: other, ifNoneMatch: same), .failed),
        (ReadConditions(ifMatch: same, ifNoneMatch: same), .notModified),
      ]
      for (conditions, expected) in cases {
        let outcome = try await store.get("key", ReadRequest(conditions: conditions))
        let head = try await store.head(
          try ObjectKey("key"), ReadRequest(conditions: conditions))
        switch expected {
        case .satisfied:
          #expect(outcome.value?.text == "value", "\(conditions)")
          #expect(head == .content(info, .whole), "\(conditions)")
        case .notModified:
          #expect(outcome == .notModified(info), "\(conditions)")
          #expect(head == .notModified(info), "\(conditions)")
        case .failed:
          #expect(outcome == .conditionFailed, "\(conditions)")
          #expect(head == .conditionFailed, "\(conditions)")
        }
      }
    }
  }

  @Test(
    "A range with a stale validator returns the whole value", arguments: conformanceKinds)
  func rangeValidator(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let info = try await store.putAndVerify("key", "0123456789")
      let cases: [(RangeValidator, isRange: Bool)] = [
        (.etag(info.etag), true), (.etag(try #require(ETag("other"))), false),
        (.never, false),
      ]
      for (validator, isRange) in cases {
        let request = ReadRequest(range: .closed(2...3), rangeValidator: validator)
        #expect(
          try await store.get("key", request).value?.text == (isRange ? "23" : "0123456789"),
          "\(validator)")
        let outside = ReadRequest(range: .from(10), rangeValidator: validator)
        let outcome = try await store.get("key", outside)
        if isRange {
          #expect(outcome == .unsatisfiable(info), "\(validator)")
        } else {
          #expect(outcome.value?.text == "0123456789", "\(validator)")
        }
      }
    }
  }

  @Test("Preconditions are evaluated before the range", arguments: conformanceKinds)
  func conditionBeforeRange(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let info = try await store.putAndVerify("key", "value")
      let request = ReadRequest(
        range: .from(100), conditions: ReadConditions(ifNoneMatch: .oneOf([info.etag])))
      #expect(try await store.get("key", request) == .notModified(info))
    }
  }
}
