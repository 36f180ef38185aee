import FoundationEssentials
import JSON

/// The response to an ``AdmissionRequest``.
package struct AdmissionResponse: Sendable {
  /// The reason that a request was denied, which kubectl shows to the user.
  package struct Denial: Sendable, Hashable {
    /// The HTTP status: 403 for a policy decision, 429 for a limit, or 500 for an internal failure.
    package var code: Int
    package var message: String
  }

  /// Nil if the request is allowed.
  package var denial: Denial?
  /// An RFC 6902 patch as JSON text.
  package var patch: [UInt8]?
  /// Warnings that kubectl shows to the user. The API server may truncate each at 256 characters.
  package var warnings: [String]

  package init(denial: Denial? = nil, patch: [UInt8]? = nil, warnings: [String] = []) {
    self.denial = denial
    self.patch = patch
    self.warnings = warnings
  }

  /// Allows the request unchanged.
  package static let allowed = AdmissionResponse()

  /// Denies the request as a policy decision, with status 403.
  package static func denied(_ message: String) -> Self {
    AdmissionResponse(denial: Denial(code: 403, message: message))
  }

  /// Denies the request because of an internal failure, with status 500.
  package static func failed(_ message: String) -> Self {
    AdmissionResponse(denial: Denial(code: 500, message: message))
  }

  /// Denies the request for now, with status 429. Kubernetes clients try again after a second.
  package static func throttled(_ message: String) -> Self {
    AdmissionResponse(denial: Denial(code: 429, message: message))
  }

  /// Encodes the AdmissionReview that responds to the request `uid`.
  package func encoded(uid: String) -> [UInt8] {
    var writer = JSONWriter(reserving: 256 + (patch?.count ?? 0) * 3 / 2)
    writer.object { review in
      review.field("apiVersion", "admission.k8s.io/v1")
      review.field("kind", "AdmissionReview")
      review.object("response") { response in
        response.field("uid", uid)
        response.field("allowed", denial == nil)
        if let patch {
          response.field("patchType", "JSONPatch")
          response.key("patch")
          response.ascii(Data(patch).base64EncodedString().utf8)
        }
        if let denial { Self.write(denial, to: &response) }
        if !warnings.isEmpty {
          response.array("warnings") { list in
            for warning in warnings { list.string(warning) }
          }
        }
      }
    }
    return writer.bytes
  }

  private static func write(_ denial: Denial, to response: inout JSONWriter) {
    response.object("status") { status in
      status.field("status", "Failure")
      status.field("code", denial.code)
      if denial.code == 429 {
        status.field("reason", "TooManyRequests")
        status.object("details") { $0.field("retryAfterSeconds", 1) }
      } else {
        status.field("reason", denial.code == 403 ? "Forbidden" : "InternalError")
      }
      status.field("message", denial.message)
    }
  }
}
