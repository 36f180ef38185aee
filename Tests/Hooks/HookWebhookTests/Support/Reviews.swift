import Foundation
import JSON
import Kubernetes

/// Recorded and generated AdmissionReviews.
enum Reviews {
  /// What a real API server sent (Kubernetes 1.36).
  static func recorded(_ name: String) throws -> JSONValue {
    let folder = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    let file = folder.deletingLastPathComponent()
      .appending(path: "KubernetesTests/Fixtures/\(name).json")
    return try JSONValue(parsing: Array(Data(contentsOf: file)))
  }

  /// A review that creates `pod`. `fields` override fields of the request.
  static func creation(of pod: JSONValue, _ fields: [String: JSONValue] = [:]) -> JSONValue {
    var request: JSONValue = [
      "uid": "7ca711dc-de3b-4f06-9fe2-75c33e8420a4",
      "kind": ["group": "", "version": "v1", "kind": "Pod"],
      "namespace": "demo", "operation": "CREATE",
    ]
    request["object"] = pod
    for (name, value) in fields { request[name] = value }
    var review: JSONValue = ["kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1"]
    review["request"] = request
    return review
  }

  static func request(_ review: JSONValue) throws -> AdmissionRequest {
    try AdmissionRequest(parsing: review.encoded)
  }
}
