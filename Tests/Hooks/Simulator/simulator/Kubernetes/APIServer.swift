import Core
import FoundationEssentials
import HTTPClient
import JSON
@testable import Kubernetes
import NIOHTTP1
import PodContract
import ServiceKit

/// A model of the Kubernetes API server: Leases, Pods, Nodes, ReplicaSets, Jobs, PriorityClasses,
/// service account tokens, and the chart's admission policy for sidecars. Its data survives a restart.
// Confined to the scheduler's thread.
final class APIServer: HTTPService, @unchecked Sendable {
  private typealias Response = SimulatedHTTPTransport.Part

  private struct Account {
    let namespace: String
    let name: String
    let audiences: [String]
    /// The name of the Pod that the token is bound to.
    var pod: String?
    var isBoundToSecret = false
  }

  private static let audience = "https://kubernetes.default.svc"
  private static let secretUID = "uid-secret"

  let host: Host
  let pods: ObjectCollection
  let nodes: ObjectCollection
  let replicaSets: ObjectCollection
  let jobs: ObjectCollection
  let priorityClasses: ObjectCollection
  /// When each Pod was first deleted, by its name.
  private(set) var deletionTimes: [String: Duration] = [:]
  /// For each name that a later Pod has taken over, the name under which that Pod is stored.
  var reusedNames: [String: String] = [:]
  /// Tells the kubelets that a Pod was changed or deleted, by its name.
  var onPodChange: (String) -> Void = { _ in }
  /// Called with a Pod's name just before the controller's request deletes it.
  var onEviction: (String) -> Void = { _ in }
  /// Called with a Job's name just after the webhook has resumed it.
  var onResume: (String) -> Void = { _ in }
  /// Called with a lock's token just before a write takes it from its Lease.
  var onLockEnd: (Token) -> Void = { _ in }
  /// Until then, it refuses some requests, and reports a timeout for some that it has applied.
  var overloadedUntil = Duration.zero
  /// How long another vendor's admission webhook holds up each write.
  var writeDelay = Duration.zero
  /// Whether etcd causes that delay instead. A write then takes effect even if its client has left.
  var isCommitSlow = false
  private let leases: ObjectCollection
  private let world: World
  private var accountsByToken: [String: Account] = [:]
  private var lastID = 0

  init(in world: World) {
    self.world = world
    host = Host("api-server", .server, in: world)
    leases = ObjectCollection(in: world)
    pods = ObjectCollection(in: world)
    nodes = ObjectCollection(in: world)
    replicaSets = ObjectCollection(in: world)
    jobs = ObjectCollection(in: world)
    priorityClasses = ObjectCollection(in: world)
    host.program = { [leases, pods, nodes, jobs] _ in
      for collection in [leases, pods, nodes, jobs] { collection.forgetHistory() }
    }
  }

  func makeClient(for process: SimulatedProcess) -> KubernetesClient {
    let origin = HTTPOrigin(usesTLS: false, host: host.name, port: 443)
    return KubernetesClient(
      KubernetesConfiguration(server: origin), maximumConnections: 8, time: process,
      readFile: { _ in [] }
    ) { SimulatedHTTPTransport($0, from: process, to: self, on: self.world.network) }
  }

  /// Returns whether the client had any.
  func stallWatches(of client: SimulatedProcess, for duration: Duration) -> Bool {
    [leases, pods, nodes, jobs].map { $0.stallWatches(of: client, for: duration) }.contains(true)
  }

  // MARK: Requests

  func chooseHost(at address: String?) -> Host { host }

  func operation(of request: HTTPUpstreamRequest) -> String {
    let target = Target(request.target)
    return "\(target.query["watch"] == nil ? request.method.rawValue : "WATCH") \(target.resource)"
  }

  /// A slow patch starts over after a conflict.
  func serve(_ request: HTTPUpstreamRequest, _ responder: SimulatedHTTPTransport.Responder) {
    guard request.method != .GET, writeDelay > .zero else { return apply(request, responder) }
    let name = request.method == .PATCH ? Target(request.target).name ?? "" : ""
    let lease = leases[name]?.object
    world.after(writeDelay) { [self] in
      let isAwaited = responder.connection.isOpen
      if leases[name]?.object != lease {
        if isAwaited { serve(request, responder) }
      } else if isAwaited || isCommitSlow {
        apply(request, responder)
      }
    }
  }

  private func apply(_ request: HTTPUpstreamRequest, _ responder: SimulatedHTTPTransport.Responder)
  {
    let isOverloaded = world.now < overloadedUntil
    if isOverloaded, .random(probability: 0.3) { return responder.send(Self.failure(429, "busy")) }
    let target = Target(request.target)
    let body = request.method == .GET ? [:] : (try? JSONValue(parsing: request.bodyBytes)) ?? [:]
    let collections = [
      "leases": leases, "pods": pods, "nodes": nodes, "replicasets": replicaSets, "jobs": jobs,
      "priorityclasses": priorityClasses,
    ]
    let collection = collections[target.resource] ?? ObjectCollection(in: world)
    let selector = LabelSelector(target.query["labelSelector"] ?? "")
    if let version = target.query["resourceVersion"].flatMap(Int.init) {
      let seconds = target.query["timeoutSeconds"].flatMap(Int.init) ?? 60
      return collection.watch(selector, after: version, for: .seconds(seconds), responder)
    }
    let response: Response =
      switch (request.method, target.resource, target.name) {
      case (.GET, "jwks", _): Self.ok(["keys": []])
      case (.GET, _, nil): Response(body: collection.list(selector))
      case (.GET, "pods", let name?) where reusedNames[name] != nil: successor(named: name)
      case (.GET, _, let name?):
        collection[name].map { Response(body: $0.encoded) } ?? Self.notFound
      case (.POST, "leases", _): createLease(body)
      case (.PUT, "leases", let name?):
        target.isDryRun ? Self.ok(body) : updateLease(name, body, by: responder.connection.client)
      case (.PATCH, "leases", let name?):
        patchLease(name, body, token: request.bearerToken, by: responder.connection.client)
      case (.PATCH, "replicasets", let name?): wake(name, body, by: responder.connection.client)
      case (.DELETE, "leases", let name?): deleteLease(name, body)
      case (.PATCH, "jobs", let name?): patchJob(name, body)
      case (.PATCH, "pods", let name?): patchPod(name, body)
      case (.DELETE, "pods", let name?): deletePod(name, isForced: body["gracePeriodSeconds"] == 0)
      case (.POST, "tokenreviews", _): review(body)
      case (.POST, "serviceaccounts", let name?): issueToken(of: name, in: target.namespace, body)
      case (.PATCH, "secrets", _): Self.ok(["metadata": ["uid": .string(Self.secretUID)]])
      case (_, "events", _): Self.ok(body)
      default: preconditionFailure("the model lacks \(request.method) \(request.target)")
      }
    responder.send(isOverloaded && .random() ? Self.failure(504, "timeout") : response)
  }

  private func successor(named name: String) -> Response {
    guard var object = reusedNames[name].flatMap({ pods[$0]?.object }) else { return Self.notFound }
    object[path: "metadata", "name"] = .string(name)
    return Self.ok(object)
  }

  private static let notFound = failure(404, "not found")
  private static let conflict = failure(409, "the object has been modified")

  private static func ok(_ body: JSONValue) -> Response { Response(body: body.encoded) }

  private static func failure(_ status: Int, _ message: String) -> Response {
    Response(status: status, body: (["message": .string(message)] as JSONValue).encoded)
  }

  /// The `creationTimestamp` of an object that is created now.
  var timestamp: JSONValue {
    .string(RFC3339Timestamp.text(seconds: host.process.unixSeconds, milliseconds: 0))
  }

  func newUID() -> String {
    lastID += 1
    return "uid-\(lastID)"
  }

  // MARK: Leases

  private func createLease(_ lease: JSONValue) -> Response {
    guard let name = lease[path: "metadata", "name"]?.string, leases[name] == nil else {
      return Self.conflict
    }
    var lease = lease
    lease[path: "metadata", "uid"] = .string(newUID())
    return Response(body: leases.put(lease, as: name).encoded)
  }

  /// Whether an object has the UID and the resource version in `preconditions`, if it names them.
  private func satisfies(_ object: JSONValue, _ preconditions: JSONValue?) -> Bool {
    ["uid", "resourceVersion"].allSatisfy { field in
      preconditions?[field].map { $0 == object[path: "metadata", field] } ?? true
    }
  }

  private func updateLease(
    _ name: String, _ lease: JSONValue, by client: SimulatedProcess
  ) -> Response {
    guard let stored = leases[name]?.object, satisfies(stored, lease["metadata"]) else {
      return Self.conflict
    }
    recordOwner(from: stored, to: lease, by: client)
    if let token = owner(in: stored)?["token"]?.string,
      token != owner(in: lease)?["token"]?.string
    {
      onLockEnd(Token(token))
    }
    var lease = lease
    lease[path: "metadata", "managedFields"] = nil
    for field in ["uid", "resourceVersion", "deletionTimestamp"] {
      lease[path: "metadata", field] = stored[path: "metadata", field]
    }
    guard lease[path: "metadata", "deletionTimestamp"] == nil || hasFinalizers(lease) else {
      leases.remove(name)
      return Self.ok(lease)
    }
    return Response(body: leases.put(lease, as: name).encoded)
  }

  /// The replica that a Lease names as the witness of its lock.
  var witness: String? {
    leases.names.lazy.compactMap { self.leases[$0]?.object }
      .compactMap { self.owner(in: $0)?[path: "witness", "replica"]?.string }.first
  }

  /// The owner of a Pod's lock, as it is stored.
  private func owner(in lease: JSONValue) -> JSONValue? {
    let annotations = lease[path: "metadata", "annotations"]
    guard annotations?["hippocampus.kaidotio.github.io/key"]?.string?.hasPrefix("_") == false,
      let state = annotations?["hippocampus.kaidotio.github.io/state"]?.string
    else { return nil }
    return (try? JSONValue(parsing: state))?["owner"]
  }

  private func recordOwner(from old: JSONValue, to new: JSONValue, by client: SimulatedProcess) {
    let key = new[path: "metadata", "annotations", "hippocampus.kaidotio.github.io/key"]?.string
    let (before, after) = (old[path: "spec", "holderIdentity"], new[path: "spec", "holderIdentity"])
    guard before != after, key?.hasPrefix("_") == false,
      new[path: "metadata", "name"]?.string?.hasPrefix("lock") == true
    else { return }
    let reason =
      before == nil
      ? "it was free" : after == nil ? "it is released or has expired" : "it has expired"
    world.timeline.record(
      Timeline.owner, "is \(after?.string ?? "nobody"), because \(client.name) finds that \(reason)"
    )
  }

  /// A sidecar's renewal or release, under the admission policy.
  private func patchLease(
    _ name: String, _ patch: JSONValue, token text: String, by client: SimulatedProcess
  ) -> Response {
    guard let token = ServiceAccountToken(text), isValid(token, for: Self.audience) else {
      return Self.failure(401, "Unauthorized")
    }
    guard var lease = leases[name]?.object else { return Self.notFound }
    let renewers = lease[path: "metadata", "annotations", "hippocampus.kaidotio.github.io/renewers"]
    guard renewers?.string?.split(separator: ",").contains("JTI=\(token.id ?? "")") == true else {
      return Self.failure(403, "only a holder may change this Lease")
    }
    guard let old = lease[path: "spec", "renewTime"]?.string,
      let new = patch[path: "spec", "renewTime"]?.string, new > old || !name.hasPrefix("lock")
    else { return Self.failure(403, "a sidecar may only move renewTime forward") }
    lease[path: "spec", "renewTime"] = .string(new)
    let marks = patch[path: "metadata", "annotations"]?.object?.members ?? []
    for (annotation, value) in marks {
      guard annotation == "released.hippocampus.kaidotio.github.io/\(token.id ?? "")" else {
        return Self.failure(403, "a sidecar may only mark its own release")
      }
      lease[path: "metadata", "annotations", annotation] = value
      world.timeline.record(Timeline.owner, "\(client.name) marks its release in the Lease")
    }
    world.timeline.onBranch(marks.isEmpty ? .renewedDirectly : .releasedDirectly, client)
    return Response(body: leases.put(lease, as: name).encoded)
  }

  private func deleteLease(_ name: String, _ options: JSONValue) -> Response {
    guard let lease = leases[name]?.object else { return Self.notFound }
    guard satisfies(lease, options["preconditions"]) else { return Self.conflict }
    if hasFinalizers(lease) {
      leases.update(name) { $0[path: "metadata", "deletionTimestamp"] = "2027-01-15T08:00:00Z" }
    } else {
      leases.remove(name)
    }
    return Self.ok([:])
  }

  private func hasFinalizers(_ object: JSONValue) -> Bool {
    object[path: "metadata", "finalizers"]?.array?.isEmpty == false
  }

  /// As `kubectl delete leases --all` does.
  func deleteAllLeases() { for name in leases.names { _ = deleteLease(name, [:]) } }

  // MARK: Pods

  private func wake(_ name: String, _ patch: JSONValue, by client: SimulatedProcess) -> Response {
    replicaSets.update(name) {
      $0[path: "metadata", "annotations"] = patch[path: "metadata", "annotations"]
    }
    world.timeline.record(client.name, "wakes the controller")
    world.timeline.onBranch(.controllerWoken, client)
    return Self.ok([:])
  }

  /// Names are never reused, so preconditions on the UID always hold.
  private func patchPod(_ name: String, _ patch: JSONValue) -> Response {
    guard let pod = pods[name]?.object else { return Self.notFound }
    guard isCurrent(patch, for: pod) else { return Self.conflict }
    var patch = patch
    // This merge replaces each list, which is what the directive of a strategic patch asks for.
    if let gates = patch["spec"]?["schedulingGates"]?.array {
      patch["spec"]?["schedulingGates"] = .array(gates.filter { $0["$patch"] != "replace" })
    }
    pods.update(name) { object in
      for field in ["metadata", "spec"] { object.merge(patch[field].map { [field: $0] } ?? [:]) }
    }
    onPodChange(name)
    return Self.ok([:])
  }

  private func patchJob(_ name: String, _ patch: JSONValue) -> Response {
    guard let job = jobs[name]?.object else { return Self.notFound }
    guard isCurrent(patch, for: job) else { return Self.conflict }
    jobs.update(name) { $0.merge(patch) }
    if patch[path: "spec", "suspend"] == false { onResume(name) }
    return Self.ok([:])
  }

  private func isCurrent(_ patch: JSONValue, for object: JSONValue) -> Bool {
    let version = patch[path: "metadata", "resourceVersion"]
    return version == nil || version == object[path: "metadata", "resourceVersion"]
  }

  private func deletePod(_ name: String, isForced: Bool) -> Response {
    guard pods[name] != nil else { return Self.notFound }
    onEviction(name)
    delete(pod: name, isForced: isForced)
    return Self.ok([:])
  }

  /// A Pod on a node stays until its kubelet has confirmed the deletion, unless that is forced.
  func delete(pod name: String, isForced: Bool) {
    deletionTimes[name] = deletionTimes[name] ?? world.now
    pods.update(name) {
      $0[path: "metadata", "deletionTimestamp"] = "2027-01-15T08:00:00Z"
      $0[path: "metadata", "deletionGracePeriodSeconds"] =
        isForced ? 0 : $0[path: "spec", "terminationGracePeriodSeconds"]
    }
    if isForced || pods[name]?.object[path: "spec", "nodeName"] == nil { pods.remove(name) }
    onPodChange(name)
  }

  // MARK: Tokens

  /// The token that the kubelet projects into a Pod, and keeps valid.
  func token(ofPod name: String, in namespace: String, audience: String) -> String {
    issue(
      Account(namespace: namespace, name: "default", audiences: [audience], pod: name),
      seconds: 86_400)
  }

  private func issueToken(of name: String, in namespace: String, _ request: JSONValue) -> Response {
    let requested = request[path: "spec", "audiences"]?.array?.compactMap(\.string) ?? []
    let account = Account(
      namespace: namespace, name: name, audiences: requested.isEmpty ? [Self.audience] : requested,
      isBoundToSecret: request[path: "spec", "boundObjectRef"] != nil)
    let token = issue(account, seconds: request[path: "spec", "expirationSeconds"]?.integer ?? 3600)
    return Self.ok(["status": ["token": .string(token)]])
  }

  private func issue(_ account: Account, seconds: Int) -> String {
    let now = host.process.unixSeconds
    let claims: JSONValue = [
      "aud": .array(account.audiences.map(JSONValue.string)), "jti": .string(newUID()),
      "iat": .number(String(now)), "exp": .number(String(now + seconds)),
      "kubernetes.io": account.isBoundToSecret ? ["secret": ["uid": .string(Self.secretUID)]] : [:],
    ]
    let payload = Data(claims.encoded).base64EncodedString()
      .replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
    let token = "e30.\(payload).unsigned"
    accountsByToken[token] = account
    return token
  }

  private func isValid(_ token: ServiceAccountToken, for audience: String) -> Bool {
    guard let account = accountsByToken[token.text] else { return false }
    return account.audiences.contains(audience) && account.pod.map { pods[$0] != nil } ?? true
      && host.process.unixSeconds <= token.validity.upperBound
  }

  private func review(_ review: JSONValue) -> Response {
    guard let token = review[path: "spec", "token"]?.string.flatMap(ServiceAccountToken.init),
      let audience = review[path: "spec", "audiences"]?.array?.first?.string,
      isValid(token, for: audience), let account = accountsByToken[token.text]
    else { return Self.ok(["status": ["authenticated": false]]) }
    var user: JSONValue = [
      "username": .string("system:serviceaccount:\(account.namespace):\(account.name)")
    ]
    if let name = account.pod, let uid = pods[name]?.object[path: "metadata", "uid"] {
      user["extra"] = [
        "authentication.kubernetes.io/pod-name": [.string(name)],
        "authentication.kubernetes.io/pod-uid": [uid],
      ]
    }
    return Self.ok([
      "status": ["authenticated": true, "audiences": [.string(audience)], "user": user]
    ])
  }
}

/// The parts of a request's path and query.
private struct Target {
  private(set) var namespace = ""
  let resource: String
  let name: String?
  private(set) var query: [String: String] = [:]

  var isDryRun: Bool { query["dryRun"] != nil }

  init(_ text: String) {
    func split(_ text: String, at separator: Unicode.Scalar) -> [String] {
      text.utf8.split(separator: UInt8(ascii: separator)).map { String(Substring($0)) }
    }
    let parts = split(text, at: "?")
    // The path is /api/v1/… or /apis/GROUP/v1/…
    var segments = split(parts[0], at: "/").drop { $0 != "v1" }.dropFirst()
    if segments.first == "namespaces" {
      namespace = segments.dropFirst().first ?? ""
      segments = segments.dropFirst(2)
    }
    resource = segments.first ?? ""
    name = segments.dropFirst().first
    for parameter in parts.dropFirst().flatMap({ split($0, at: "&") }) {
      let pair = split(parameter, at: "=")
      query[pair[0]] = pair.dropFirst().first.flatMap { PercentEncoding.decodeText($0.utf8) }
    }
  }
}
