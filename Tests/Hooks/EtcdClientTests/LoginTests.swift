import Core
import GRPCCore
import Logging
import NIOPosix
import SwiftProtobuf
import TestSupport
import Testing

@testable import EtcdClient

@Suite struct LoginTests {
  /// Responds at once, except that member `a` takes `delay` for a login.
  private struct Member: EtcdConnection {
    let name: String
    let delay: Duration
    let time: ManualTime
    let logins: Observed<[String]>

    var executor: (any TaskExecutor)? { nil }

    func run() async {}
    func refresh() {}

    func unaryCall<Request: Message, Response: Message>(
      _ method: MethodDescriptor, _ request: Request, token: String?
    ) async -> Result<Response, AttemptFailure> {
      guard request is Etcdserverpb_AuthenticateRequest else { return .success(Response()) }
      logins.update { $0.append(name) }
      if name == "a", (try? await time.sleep(for: delay)) == nil {
        return .failure(.timedOut(wasSent: true))
      }
      return .success(Response())
    }

    func stream<Request: Message, Response: Message>(
      _ method: MethodDescriptor, _ request: Request, token: String?, as response: Response.Type,
      handle: @escaping @Sendable (Response) async -> Bool
    ) async throws -> AttemptFailure? { nil }
  }

  /// Reads a key, and returns the members that were asked for a login.
  private func logins(delay: Duration) async throws -> [String] {
    let time = ManualTime()
    let logins = Observed<[String]>([])
    var configuration = EtcdConfiguration(
      addresses: ["a", "b", "c"].map { EtcdAddress(host: $0) },
      credentials: EtcdCredentials(username: "user", password: "password"))
    configuration.preferredMember = 0
    let client = EtcdClient(
      configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, time: time,
      logger: Logger(label: "test")
    ) { address, _ in Member(name: address.host, delay: delay, time: time, logins: logins) }
    async let value = client.get("key", timeout: .seconds(60))
    // The login, and the timer for the next attempt.
    await time.settle(2)
    time.advance(by: try #require(time.nextAlarm) - time.now)
    _ = try await value
    return logins.current
  }

  @Test(arguments: [100, 501, 1000, 2900])
  func aSlowLoginIsNotRepeated(milliseconds: Int) async throws {
    #expect(try await logins(delay: .milliseconds(milliseconds)) == ["a"])
  }

  @Test func theNextMemberIsAskedIfALoginGetsNoResponse() async throws {
    #expect(try await logins(delay: .seconds(600)) == ["a", "b"])
  }
}
