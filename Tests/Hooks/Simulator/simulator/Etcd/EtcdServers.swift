@testable import EtcdClient
import GRPCCore
import SwiftProtobuf

/// A model of an etcd cluster of three members. Raft is assumed to work, so they share one key
/// space.
///
/// Without a leader, requests fail or wait. A new leader restarts the TTL of every lease. A leader
/// that was paused or cut off goes on renewing leases for a while, although that has no effect any
/// more.
// Confined to the scheduler's thread.
final class EtcdServers: @unchecked Sendable {
  typealias Reply = Result<any Message, AttemptFailure>
  typealias Responder = Call<Reply>.Responder

  private struct Lease {
    let ttl: Int64
    /// On the leader's clock.
    var expiresAt: Duration
  }

  /// What a leader that has not noticed its successor still believes.
  private struct DeposedLeader {
    let process: SimulatedProcess
    let term: UInt64
    let leases: [Int64: Lease]
    /// When it steps down, even if it has not heard of its successor.
    let stepsDownAt: Duration
  }

  private static let tick = Duration.milliseconds(250)
  private static let electionTimeout = Duration.seconds(1)

  let members: [Host]
  private let world: World
  private var keys = EtcdKeySpace()
  private var history: [Mvccpb_Event] = []
  private var leases: [Int64: Lease] = [:]
  private var lastLease: Int64 = 0x1000
  private var leader: SimulatedProcess
  private var deposed: DeposedLeader?
  private var term: UInt64 = 1
  private var leaderSeenAt = Duration.zero
  /// The requests that members hold until there is a leader.
  private var waiting: [() -> Void] = []
  private var watches: [(request: Etcdserverpb_WatchCreateRequest, responder: Responder)] = []

  init(in world: World) {
    self.world = world
    members = (0..<3).map { Host("etcd-\($0)", .server, in: world) }
    leader = members[0].process
    advance()
  }

  // MARK: Leadership

  /// Whether a member runs, and can exchange messages with another that does.
  private func hasQuorum(_ process: SimulatedProcess) -> Bool {
    let network = world.network
    return process.isAlive && !process.isPaused
      && members.contains {
        $0.process !== process && $0.isResponsive
          && network.partitionTime(from: $0.machine, to: process.machine) == nil
          && network.partitionTime(from: process.machine, to: $0.machine) == nil
      }
  }

  private func advance() {
    world.after(Self.tick) { self.advance() }
    if let old = deposed, !old.process.isPaused,
      hasQuorum(old.process) || world.now >= old.stepsDownAt
    {
      deposed = nil
    }
    guard hasQuorum(leader) else {
      if world.now - leaderSeenAt >= Self.electionTimeout, .random() { elect() }
      return
    }
    leaderSeenAt = world.now
    let now = leader.now
    for id in leases.filter({ $0.value.expiresAt <= now }).keys.sorted() {
      revoke(id, because: "its lease has expired")
    }
    for request in exchange(&waiting, with: []) { request() }
  }

  /// The leader's machine, and those of the other members.
  var machines: (leader: Machine, followers: [Machine]) {
    (leader.machine, members.map(\.machine).filter { $0 !== leader.machine })
  }

  /// Also call this to move the leadership, as an operator or a short delay does.
  func elect() {
    guard let next = members.map(\.process).filter(hasQuorum).randomElement() else { return }
    if !hasQuorum(leader) {
      deposed = DeposedLeader(
        process: leader, term: term, leases: leases,
        stepsDownAt: world.now + .seconds(oneOf(1, 10, 60)))
    }
    leader = next
    term += 1
    leaderSeenAt = world.now
    leases = leases.mapValues {
      Lease(ttl: $0.ttl, expiresAt: next.now + .seconds($0.ttl) + Self.electionTimeout)
    }
    world.timeline.record(next.name, "is the leader of term \(term)")
  }

  // MARK: Requests

  func serve(_ request: any Message, _ responder: Responder) {
    let member = responder.connection.server
    if let deposed, deposed.process === member,
      let renewal = request as? Etcdserverpb_LeaseKeepAliveRequest
    {
      var response = Etcdserverpb_LeaseKeepAliveResponse()
      response.header.raftTerm = deposed.term
      response.id = renewal.id
      response.ttl = deposed.leases[renewal.id]?.ttl ?? 0
      world.timeline.onBranch(.deposedLeaderRenewed, member)
      return responder.send(.success(response))
    }
    if hasQuorum(leader), hasQuorum(member) {
      let reply = perform(request, responder)
      let succeeded = (try? reply.get() as? Etcdserverpb_TxnResponse)?.succeeded
      responder.send(reply, outcome: succeeded.map { "\($0)" } ?? "ok")
      notifyWatches(because: "of a transaction of \(responder.connection.client.name)")
    } else if world.now - leaderSeenAt < Self.electionTimeout || .random(probability: 0.1) {
      waiting.append { [self] in if member.isAlive { serve(request, responder) } }
    } else {
      responder.send(.failure(Self.failure(.unavailable, "no leader")))
    }
  }

  private static func failure(_ code: Status.Code, _ message: String) -> AttemptFailure {
    AttemptFailure(code: code, message: "etcdserver: \(message)", wasSent: true)
  }

  private var header: Etcdserverpb_ResponseHeader {
    .with {
      $0.revision = keys.revision
      $0.raftTerm = term
    }
  }

  private func perform(_ request: any Message, _ responder: Responder) -> Reply {
    switch request {
    case let request as Etcdserverpb_TxnRequest:
      guard var response = keys.transact(request, hasLease: { leases[$0] != nil }) else {
        return .failure(Self.failure(.notFound, "requested lease not found"))
      }
      response.header = header
      return .success(response)
    case let request as Etcdserverpb_RangeRequest:
      var response = keys.range(request)
      response.header = header
      return .success(response)
    case let request as Etcdserverpb_WatchRequest: return watch(request.createRequest, responder)
    case is Etcdserverpb_StatusRequest:
      return .success(Etcdserverpb_StatusResponse.with { $0.leader = 1 })
    default: return performOnLease(request)
    }
  }

  private func performOnLease(_ request: any Message) -> Reply {
    switch request {
    case let request as Etcdserverpb_LeaseKeepAliveRequest:
      var response = Etcdserverpb_LeaseKeepAliveResponse()
      if let lease = leases[request.id], lease.expiresAt > leader.now {
        leases[request.id]?.expiresAt = leader.now + .seconds(lease.ttl)
        response.ttl = lease.ttl
      }
      response.header = header
      response.id = request.id
      return .success(response)
    case let request as Etcdserverpb_LeaseTimeToLiveRequest:
      var response = Etcdserverpb_LeaseTimeToLiveResponse()
      let lease = leases[request.id]
      response.ttl = lease.map { ($0.expiresAt - leader.now).components.seconds } ?? -1
      return .success(response)
    case let request as Etcdserverpb_LeaseGrantRequest:
      var response = Etcdserverpb_LeaseGrantResponse()
      lastLease += 1
      response.header = header
      response.id = lastLease
      response.ttl = max(request.ttl, 2)
      leases[lastLease] = Lease(ttl: response.ttl, expiresAt: leader.now + .seconds(response.ttl))
      return .success(response)
    case let request as Etcdserverpb_LeaseRevokeRequest:
      guard leases[request.id] != nil else {
        return .failure(Self.failure(.notFound, "requested lease not found"))
      }
      revoke(request.id, because: "its lease is revoked")
      return .success(Etcdserverpb_LeaseRevokeResponse())
    default: preconditionFailure("the model lacks \(type(of: request))")
    }
  }

  private func revoke(_ lease: Int64, because reason: String) {
    leases[lease] = nil
    keys.deleteKeys(ofLease: lease)
    notifyWatches(because: reason)
  }

  // MARK: Watches

  /// Returns the response that confirms the watch, or its earlier events if there are any.
  private func watch(_ request: Etcdserverpb_WatchCreateRequest, _ responder: Responder) -> Reply {
    watches.append((request, responder))
    var created = Etcdserverpb_WatchResponse()
    created.header = header
    created.created = true
    let start = request.startRevision
    guard start > 0,
      let missed = response(history.filter { $0.kv.modRevision >= start }, for: request)
    else { return .success(created) }
    responder.send(.success(created))
    return missed
  }

  private func notifyWatches(because reason: @autoclosure () -> String) {
    let events = keys.takeEvents()
    if events.isEmpty { return }
    history += events
    for event in events where event.kv.key.first != UInt8(ascii: "_") {
      world.timeline.record(
        Timeline.owner,
        "\(event.type) of \(String(decoding: event.kv.key, as: UTF8.self)), because \(reason())")
    }
    watches.removeAll { !$0.responder.isOpen }
    for (request, responder) in watches {
      if let response = response(events, for: request) { responder.send(response) }
    }
  }

  private func response(
    _ events: [Mvccpb_Event], for request: Etcdserverpb_WatchCreateRequest
  ) -> Reply? {
    var response = Etcdserverpb_WatchResponse()
    response.events = events.filter {
      EtcdKeySpace.range(request.key, request.rangeEnd, contains: $0.kv.key)
    }
    return response.events.isEmpty ? nil : .success(response)
  }
}
