import GRPCCore
import SwiftProtobuf

/// Carries calls to one member (server) of an etcd cluster. Programs use ``GRPCConnection``, and
/// the simulator a network of its own.
protocol EtcdConnection: Sendable {
  /// Where tasks that use the connection should run, to avoid thread hops.
  var executor: (any TaskExecutor)? { get }

  /// Maintains the connection until the task is cancelled.
  func run() async

  /// Reads the member's addresses and the TLS files again. It is called while the member fails.
  func refresh()

  /// Sends one request and waits for its response. The caller enforces its deadline by
  /// cancellation.
  func unaryCall<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, token: String?
  ) async -> Result<Response, AttemptFailure>

  /// Sends one request and passes each response to `handle`, until that returns false.
  ///
  /// There is no deadline. Keepalive pings detect a member that has become unreachable.
  ///
  /// - Returns: The failure that ended the stream, or nil if `handle` stopped it.
  func stream<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, token: String?, as response: Response.Type,
    handle: @escaping @Sendable (Response) async -> Bool
  ) async throws -> AttemptFailure?
}
