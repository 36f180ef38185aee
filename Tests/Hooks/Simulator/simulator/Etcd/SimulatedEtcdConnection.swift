@testable import EtcdClient
import GRPCCore
import SwiftProtobuf

/// Carries the calls of the real `EtcdClient` to one member, on the simulated network.
struct SimulatedEtcdConnection: EtcdConnection {
  /// How long keepalive pings take to end a call whose connection is dead.
  private static let idleTimeout = Duration.seconds(15)

  let client: SimulatedProcess
  let member: Host
  let servers: EtcdServers
  let network: Network

  var executor: (any TaskExecutor)? { nil }

  func run() async {}
  func refresh() {}

  func unaryCall<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, token: String?
  ) async -> Result<Response, AttemptFailure> {
    if Task.isCancelled { return .failure(.timedOut(wasSent: false)) }
    return await next(of: call(method, request))
  }

  func stream<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, token: String?, as response: Response.Type,
    handle: @escaping @Sendable (Response) async -> Bool
  ) async throws -> AttemptFailure? {
    let call = call(method, request)
    while true {
      switch await next(of: call) as Result<Response, AttemptFailure> {
      case .success(let response): if await !handle(response) { return nil }
      case .failure(let failure): return failure
      }
    }
  }

  private func call(_ method: MethodDescriptor, _ request: some Message) -> Call<EtcdServers.Reply>
  {
    Call(Self.operation(method, request), from: client, to: member, on: network) {
      servers.serve(request, $0)
    }
  }

  /// Tells transactions apart by their shape, so that faults can aim at the rare ones.
  private static func operation(_ method: MethodDescriptor, _ request: some Message) -> String {
    guard let transaction = request as? Etcdserverpb_TxnRequest else { return method.method }
    let writes = transaction.success.compactMap { operation in
      switch operation.request {
      case .requestPut: "put"
      case .requestDeleteRange: "delete"
      default: String?.none
      }
    }
    if writes.isEmpty { return "Txn(read)" }
    return
      "Txn(\(transaction.compare.isEmpty ? "" : "if: ")\(writes.prefix(2).joined(separator: ", ")))"
  }

  private func next<Response>(
    of call: Call<EtcdServers.Reply>
  ) async -> Result<Response, AttemptFailure> {
    do {
      return try await call.next(timeout: Self.idleTimeout).map { message in
        guard let response = message as? Response else { preconditionFailure("\(message)") }
        return response
      }
    } catch {
      if error == .timedOut, call.isAlive { return await next(of: call) }
      if error == .cancelled { return .failure(.timedOut(wasSent: true)) }
      return .failure(AttemptFailure(.transient, "\(error)", mayHaveRun: error != .refused))
    }
  }
}
