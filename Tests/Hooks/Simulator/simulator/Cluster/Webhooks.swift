import Core
import FoundationEssentials
import HTTPClient
@testable import HookFacts
@testable import HookAdmission
import JSON
import JSONPatchSupport
import Kubernetes
import NIOHTTP1
import PodContract
@testable import StoreAPI

/// The two replicas of the webhook, behind their Service.
// Confined to the scheduler's thread.
final class Webhooks: HTTPService, @unchecked Sendable {
  static let namespace = "hooks"
  private static let admissionTimeout = Duration.seconds(10)

  let hosts: [Host]
  private let api: APIServer
  private let world: World
  private let directory: URL
  /// The Nodes of the replicas that have moved, by their names. The others' Nodes have those names.
  private var nodesByName: [String: String] = [:]
  private var replicasByName: [String: WebhookReplica] = [:]

  /// - Parameter directory: For the replicas' real files.
  init(_ scenario: Scenario, stores: Stores, api: APIServer, directory: URL, in world: World) {
    self.directory = directory
    self.api = api
    self.world = world
    hosts = (0..<2).map { Host("webhook-\($0)", .webhook, in: world) }
    for host in hosts {
      host.program = { [unowned self] process in
        let volume = volume(of: process.name)
        try? FileManager.default.createDirectory(at: volume, withIntermediateDirectories: true)
        replicasByName[process.name] = WebhookReplica(
          running: process, on: nodesByName[process.name] ?? process.name, scenario, stores: stores,
          api: api, volume: volume.path())
      }
      host.program(host.process)
    }
  }

  /// Tokens have a short lifetime, so that they are replaced within one simulation.
  static func tokenSettings(_ scenario: Scenario) -> SidecarTokens.Settings {
    .init(
      identity: scenario.identity, namespace: namespace, service: scenario.identity.serviceName,
      lifetime: max(.seconds(600), scenario.lifetime * 4, scenario.tolerance * 2))
  }

  private func volume(of name: String) -> URL { directory.appending(path: name) }

  /// Makes the next process of a host that of a new Pod, which has inherited the address.
  func eraseVolume(of host: Host) { try? FileManager.default.removeItem(at: volume(of: host.name)) }

  func node(of host: Host) -> String { nodesByName[host.name] ?? host.name }

  /// Takes effect with the host's next process.
  func move(_ host: Host, to node: String) { nodesByName[host.name] = node }

  /// A replica whose machine has lost power stays an endpoint.
  func chooseHost(at address: String? = nil) -> Host {
    if let host = hosts.first(where: { $0.name == address }) { return host }
    return hosts.filter {
      !$0.machine.hasPower || $0.process.isAlive && replicasByName[$0.name]?.isReady == true
    }.randomElement() ?? hosts[0]
  }

  // MARK: Admission

  /// Calls the webhook as the API server does. Returns the patched Pod or Job, or nil if it is
  /// refused or no replica responds.
  func admit(
    _ object: JSONValue, kind: BuiltInKind = .pod
  ) async -> JSONValue? {
    let review: JSONValue = [
      "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
      "request": [
        "uid": "review", "kind": ["version": "v1", "kind": .string(kind.rawValue)],
        "operation": "CREATE",
        "namespace": object[path: "metadata", "namespace"] ?? "", "object": object,
      ],
    ]
    let call = Call<AdmissionResponse>(
      "admission", from: api.host.process, to: chooseHost(), on: world.network
    ) { [self] responder in
      handle(responder.connection) { replica, process in
        guard let request = try? AdmissionRequest(parsing: review.encoded) else {
          preconditionFailure("the review is not valid")
        }
        let deadline = process.now + WebhookEndpoint.timeLimit(query: nil)
        if kind == .job {
          let workloads = WorkloadAdmission(pods: replica.admission)
          return responder.send(await workloads.review(request, kind: .job, deadline: deadline))
        }
        let verdict = await replica.admission.review(request, deadline: deadline)
        self.world.timeline.record(
          process.name, "admission of \(verdict.pod): \(verdict.outcome)", .messages)
        responder.send(verdict.response)
        if Task.isCancelled, let key = verdict.key, let claim = verdict.claim {
          replica.admission.claims.releaseInBackground(key, token: claim)
        }
      }
    }
    guard let response = try? await call.next(timeout: Self.admissionTimeout),
      response.denial == nil
    else { return nil }
    guard let patch = response.patch else { return object }
    guard let patched = try? JSONPatch.apply(JSONValue(parsing: patch), to: object) else {
      preconditionFailure("the patch does not apply")
    }
    return patched
  }

  // MARK: Store API

  func operation(of request: HTTPUpstreamRequest) -> String { request.target }

  func serve(_ request: HTTPUpstreamRequest, _ responder: SimulatedHTTPTransport.Responder) {
    let address = responder.connection.client.name
    handle(responder.connection) { replica, process in
      guard let handler = replica.storeAPI, let operation = StoreOperation(path: request.target)
      else { preconditionFailure("\(request.target) is not served") }
      let start = process.now
      do {
        let pod = try await handler.authenticate(
          request.bearerToken, for: operation, from: address, beforeReview: { _ in })
        switch try await handler.respond(to: operation, request.bodyBytes, from: pod, start: start)
        {
        case .body(let response): responder.send(.init(body: try response.encoded()))
        case .wakeups(let watch):
          try await handler.follow(watch) {
            responder.send(.init(body: Array($0.utf8), isLast: false))
          }
          responder.send(.init())
        }
      } catch {
        let error = error as? StoreAPIError ?? StoreAPIError(.unavailable, "\(error)")
        let body = try? StoreResponse(message: error.message).encoded()
        responder.send(.init(status: Int(error.status.code), body: body ?? []))
      }
    }
  }

  /// Handles a request in a task that is cancelled when the client is known to have gone.
  private func handle(
    _ connection: Connection,
    _ body: @escaping @Sendable (WebhookReplica, SimulatedProcess) async -> Void
  ) {
    let process = connection.server
    guard let replica = replicasByName[process.name] else { return }
    let task = process.spawn {
      await body(replica, process)
      connection.onClose = nil
    }
    connection.onClose = { task.cancel() }
  }
}
