import Coordination
import Core
import JSON
import JSONPatchSupport
import Kubernetes
import Logging
import PodContract

@testable import HookTestSupport
@testable import HookAdmission
@testable import HookFacts
@testable import PodInjection

/// Both hooks answer any AdmissionReview with JSON, and their patches apply to its object.
enum AdmissionReviewTarget {
  private static let time = SystemTime()

  static func run(_ input: [UInt8]) async throws -> Bool {
    guard (try? AdmissionRequest(parsing: input)) != nil else { return false }
    var isPatched = false
    for hook in makeHooks() {
      guard let patched = try await admit(input, by: hook) else { continue }
      isPatched = true
      // The API server calls a webhook again if another one has changed the object.
      _ = try await admit(patched, by: hook)
    }
    return isPatched
  }

  /// Returns the review with the patched object, or nil if there is no patch.
  private static func admit(_ input: [UInt8], by hook: PodAdmission) async throws -> [UInt8]? {
    guard let request = try? AdmissionRequest(parsing: input) else { return nil }
    let deadline = time.now + .seconds(9)
    let response =
      if let kind = WorkloadKind(request.kind) {
        await WorkloadAdmission(pods: hook).review(request, kind: kind, deadline: deadline)
      } else {
        await hook.review(request, deadline: deadline).response
      }
    _ = try JSONDocument(parsing: response.encoded(uid: request.uid))
    // `JSONValue` refuses duplicate keys, which the API server never sends.
    guard let patch = response.patch, let review = try? JSONValue(parsing: input),
      let object = request.object
    else { return nil }
    let operations = try JSONValue(parsing: patch, limits: .init(depth: 512))
    var fields = review["request"]?.object ?? JSONObject()
    fields["object"] = try JSONPatch.apply(operations, to: JSONValue(object))
    var patched = review.object ?? JSONObject()
    patched["request"] = .object(fields)
    return JSONValue.object(patched).encoded
  }

  /// Returns both hooks, with empty stores.
  private static func makeHooks() -> [PodAdmission] {
    let locks = ScriptedStore(time: time)
    let queue = ScriptedQueue(time: time)
    let logger = Logger(label: "gauges") { _ in SwiftLogNoOpLogHandler() }
    let permits = Hook(
      permits: queue, locks: locks, name: "at-least", heartbeatInterval: .seconds(30), time: time,
      logger: logger)
    func claims(_ hook: Hook) -> ClaimProvider {
      ClaimProvider(hook: hook, claimTTL: .seconds(120), time: time)
    }
    return [
      PodAdmission(
        identity: .exactlyOne(variant: nil),
        template: SidecarTemplate(image: "hook:1", probePort: 65531),
        claims: claims(Hook(locks: ScriptedStore(time: time), time: time)),
        canLabelHolders: true),
      PodAdmission(
        identity: .atLeastSemaphore(variant: nil),
        template: SidecarTemplate(image: "hook:1", probePort: 65530), claims: claims(permits)),
    ]
  }
}
