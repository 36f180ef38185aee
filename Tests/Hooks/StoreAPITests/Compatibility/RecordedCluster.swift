import Core
import JSON
import NIOHTTP1
import PodContract
import TestSupport

/// Stands in for the API server at the moment of a recorded request. It has the sidecar's Pod and
/// the Leases, and accepts the tokens of ``token(_:)``.
struct RecordedCluster: Sendable {
  /// By name.
  let leases: Observed<[String: JSONValue]>
  let isDown = Observed(false)
  private let exchange: RecordedExchange

  init(_ exchange: RecordedExchange) {
    self.exchange = exchange
    leases = Observed([:])
    for lease in exchange.leases { store(lease) }
  }

  /// Returns a service account token without a real signature.
  static func token(_ claims: JSONValue?) -> String {
    "e30.\(Base64URL.encode(claims?.encoded ?? [])).e30"
  }

  /// Stores a Lease under its next version, unless it is the first of its name.
  @discardableResult
  func store(_ lease: JSONValue) -> JSONValue {
    let name = lease["metadata"]?["name"]?.string ?? ""
    return leases.update { leases in
      let version = { (lease: JSONValue?) in lease?["metadata"]?["resourceVersion"]?.string }
      let next = version(leases[name]).flatMap { Int($0) }.map { String($0 + 1) }
      var stored = lease
      stored["metadata"]?["uid"] = .string(name)
      stored["metadata"]?["resourceVersion"] = .string(next ?? version(lease) ?? "1")
      leases[name] = stored
      return stored
    }
  }

  func respond(to request: ScriptedRequest) throws -> ScriptedResponse {
    if isDown.current { return ScriptedResponse(status: 500, body: "{}") }
    guard let object = try object(for: request) else {
      return ScriptedResponse(status: 404, body: #"{"kind":"Status","reason":"NotFound"}"#)
    }
    return ScriptedResponse(body: object.jsonText)
  }

  private func object(for request: ScriptedRequest) throws -> JSONValue? {
    let path = request.target.prefix { $0 != "?" }
    let name = String(path.split(separator: "/").last ?? "")
    if name == "tokenreviews" { return try review(JSONValue(parsing: request.text)) }
    if path.contains("/pods/") { return exchange.pod }
    guard path.contains("/namespaces/\(exchange.identity.hookName)/leases") else { return nil }
    if request.method != .GET { return store(try JSONValue(parsing: request.text)) }
    guard name == "leases" else { return leases.current[name] }
    return ["metadata": ["resourceVersion": "1"], "items": .array(Array(leases.current.values))]
  }

  private func review(_ request: JSONValue) -> JSONValue {
    let claims = exchange["token"]
    let audiences = request["spec"]?["audiences"]?.array ?? []
    let shared = audiences.filter { claims?["aud"]?.array?.contains($0) == true }
    guard request["spec"]?["token"]?.string == Self.token(claims), !shared.isEmpty else {
      return ["status": [:]]
    }
    var extra: JSONValue = [:]
    for field in ["name", "uid"] {
      let value = claims?["kubernetes.io"]?["pod"]?[field]
      extra["authentication.kubernetes.io/pod-\(field)"] = value.map { .array([$0]) }
    }
    let user: JSONValue = ["username": claims?["sub"] ?? "", "extra": extra]
    return ["status": ["authenticated": true, "audiences": .array(shared), "user": user]]
  }
}
