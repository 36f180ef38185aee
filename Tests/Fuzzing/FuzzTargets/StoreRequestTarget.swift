import Coordination
import Core
import Kubernetes
import PodContract

@testable import StoreAPI

/// A Pod's store API requests stay within their bounds, and never take what another Pod holds.
///
/// Each line of the input is an operation, a space and a body. Tokens are random, so the token
/// `own` stands for the last one that the Pod was granted, and `rival` for that of the other Pod.
enum StoreRequestTarget {
  private static let maximumRequests = 32
  private static let key = NamespacedKey(namespace: "demo", key: "k")
  private static let caller = AdmittedPod(
    ObjectReference(namespace: "demo", name: "app-0", uid: "uid-0"), key: key)
  private static let rival = AdmittedPod(
    ObjectReference(namespace: "demo", name: "app-1", uid: "uid-1"), key: key)

  private struct Call {
    let operation: StoreOperation
    let request: StoreRequest
  }

  static func run(_ input: [UInt8]) async throws -> Bool {
    var calls: [Call] = []
    for line in input.split(separator: UInt8(ascii: "\n")).prefix(maximumRequests) {
      let name = line.prefix { $0 != UInt8(ascii: " ") }
      guard let operation = StoreOperation(rawValue: String(decoding: name, as: UTF8.self)),
        let request = try? StoreRequest(validating: Array(line.dropFirst(name.count + 1)))
      else { continue }
      try check(request)
      calls.append(Call(operation: operation, request: request))
    }
    guard !calls.isEmpty else { return false }

    let freeLock = try await send(calls, to: .locks(MemoryLockStore()))
    let freePermits = try await send(calls, to: .permits(MemorySemaphoreStore()))
    try await contend(calls, at: .locks(MemoryLockStore()), rivalUses: .acquire)
    try await contend(calls, at: .permits(MemorySemaphoreStore()), rivalUses: .acquirePermit)
    return freeLock || freePermits
  }

  private static func check(_ request: StoreRequest) throws {
    let reread = try StoreRequest(validating: request.encoded())
    try require(reread == request, "a request survives encoding")
    try require(request.key.key.utf8.count <= NamespacedKey.maximumKeyBytes, "the key is bounded")
    try require(request.timeLimit >= Duration.seconds(1), "the store gets at least a second")
    try require(request.timeLimit <= Duration.seconds(30), "the store gets at most 30 seconds")
    let credentialIDs: [String] = request.holder?.credentialIDs ?? []
    try require(credentialIDs.isEmpty, "a Pod cannot name the tokens that may renew")
  }

  /// Sends the calls while the other Pod holds the lock or a permit.
  private static func contend(
    _ calls: [Call], at endpoint: StoreEndpoint, rivalUses operation: StoreOperation
  ) async throws {
    var request = StoreRequest(key: key)
    request.holder = Holder(pod: "app-1", podUID: "uid-1", since: 1)
    request.ttl = 120_000
    request.length = 1
    if operation == .acquirePermit {
      _ = try await respond(to: .reconcile, request, from: rival, at: endpoint)
    }
    let grant = try await respond(to: operation, request, from: rival, at: endpoint)
    guard let token = grant?.token else {
      throw Violation(description: "expected that an empty store grants a request")
    }
    _ = try await send(calls, to: endpoint, rivalToken: token)

    let holder: Holder?
    if operation == .acquire {
      let response = try await respond(to: .inspect, request, from: rival, at: endpoint)
      holder = response?.owner?.value.record.holder
    } else {
      let response = try await respond(to: .ownPermits, request, from: rival, at: endpoint)
      holder = response?.permits?.first?.value.holder
    }
    try require(holder?.podUID == "uid-1", "the other Pod keeps its lock or permit")
  }

  /// Returns whether any call was served.
  private static func send(
    _ calls: [Call], to endpoint: StoreEndpoint, rivalToken: Token? = nil
  ) async throws -> Bool {
    var ownToken: Token?
    var isServed = false
    for call in calls {
      var request = call.request
      if request.token?.text == "own" { request.token = ownToken }
      if request.token?.text == "rival" { request.token = rivalToken }
      guard
        let response = try await respond(to: call.operation, request, from: caller, at: endpoint)
      else { continue }
      isServed = true
      try require(request.key == key, "a Pod uses only its own key")
      let uids: [String?] = [request.podUID, request.holder?.podUID]
      try require(uids.allSatisfy { $0 == nil || $0 == "uid-0" }, "a Pod uses only its own UID")
      let received = try StoreResponse(decoding: response.encoded())
      try require(received.token == response.token, "the sidecar reads the token that was granted")
      if let token = response.token { ownToken = token }
    }
    return isServed
  }

  /// Returns nil if the request is refused, and an empty response for a watch.
  private static func respond(
    to operation: StoreOperation, _ request: StoreRequest, from pod: AdmittedPod,
    at endpoint: StoreEndpoint
  ) async throws -> StoreResponse? {
    do {
      let reply = try await endpoint.respond(to: operation, request, from: pod, deadline: .zero)
      guard case .body(let response) = reply else { return StoreResponse() }
      return response
    } catch is StoreAPIError {
      return nil
    } catch is StoreError {
      return nil
    }
  }
}
