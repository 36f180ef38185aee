package import JSON

/// The request inside an `admission.k8s.io/v1` AdmissionReview.
///
/// Reference: https://kubernetes.io/docs/reference/access-authn-authz/extensible-admission-controllers/
package struct AdmissionRequest: Sendable {
  /// Group, version and kind of an object; the core group is empty.
  package struct Kind: Sendable, Hashable {
    package let group: String
    package let version: String
    package let kind: String
  }

  /// The ID of this call, which the response must repeat.
  package let uid: String
  package let kind: Kind
  /// Empty when the API server will generate it after admission (`generateName`).
  package let name: String
  package let namespace: String
  /// `CREATE`, `UPDATE`, `DELETE` or `CONNECT`.
  package let operation: String
  /// Whether the call must have no side effects.
  package let isDryRun: Bool
  /// The name under which `managedFields` records the client, if that has chosen one.
  package let fieldManager: String?
  /// The object as it was sent, unknown fields included; nil for a deletion.
  package let object: JSONNode?
  /// The stored object that an update replaces; nil for any other operation.
  package let oldObject: JSONNode?

  /// Parses an AdmissionReview. A body that exceeds `JSONDocument`'s default limits is rejected.
  ///
  /// - Throws: `AdmissionReviewError` unless `bytes` is a valid `admission.k8s.io/v1` request.
  package init(parsing bytes: [UInt8]) throws(AdmissionReviewError) {
    do {
      let review = try JSONDocument(parsing: bytes).root
      guard review.isObject else { throw AdmissionReviewError.invalid("the body", "an object") }
      guard try review.field("kind")?.string == "AdmissionReview" else {
        throw AdmissionReviewError.invalid("kind", "AdmissionReview")
      }
      guard try review.field("apiVersion")?.string == "admission.k8s.io/v1" else {
        throw AdmissionReviewError.invalid("apiVersion", "admission.k8s.io/v1")
      }
      guard let request = try review.field("request"), request.isObject else {
        throw AdmissionReviewError.invalid("request", "an object")
      }
      try self.init(request: request)
    } catch {
      throw error as? AdmissionReviewError
        ?? AdmissionReviewError(description: "the body is not acceptable JSON: \(error)")
    }
  }

  private init(request: JSONNode) throws {
    guard let uid = try request.field("uid")?.string, !uid.isEmpty, uid.utf8.count <= 128 else {
      throw AdmissionReviewError.invalid("request.uid", "a string of 1 to 128 bytes")
    }
    guard let kind = try request.field("kind"), let kindName = try kind.field("kind")?.string else {
      throw AdmissionReviewError.invalid("request.kind.kind", "a string")
    }
    guard let operation = try request.field("operation")?.string else {
      throw AdmissionReviewError.invalid("request.operation", "a string")
    }
    self.uid = uid
    self.kind = Kind(
      group: try kind.field("group")?.string ?? "",
      version: try kind.field("version")?.string ?? "",
      kind: kindName)
    self.operation = operation
    name = try request.field("name")?.string ?? ""
    namespace = try request.field("namespace")?.string ?? ""
    isDryRun = try request.field("dryRun")?.bool ?? false
    fieldManager = try request.field("options", "fieldManager")?.string
    let object = try request.field("object")
    self.object = object?.isObject == true ? object : nil
    oldObject = operation == "UPDATE" ? try request.field("oldObject") : nil
  }
}

/// An invalid AdmissionReview request. The one-line description names the field.
package struct AdmissionReviewError: Error, Hashable, CustomStringConvertible {
  package let description: String

  fileprivate static func invalid(_ field: String, _ allowed: String) -> Self {
    Self(description: "not an AdmissionReview: \(field) must be \(allowed)")
  }
}
