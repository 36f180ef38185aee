import Coordination
import Core
import HTTPClient
import NIOSSL
import PodContract
import TestSupport
import Testing

@testable import StoreAPI

/// Waiters leave overloaded webhooks to the holders.
@Suite(.timeLimit(.minutes(1))) struct BackoffTests {
  private final class FailingWebhook: HTTPTransport {
    let time = ManualTime(mode: .stopped)
    let requests = Observed(0)
    let latency: Duration

    init(latency: Duration) { self.latency = latency }

    func response(
      to request: HTTPUpstreamRequest
    ) throws(HTTPUpstreamError) -> any HTTPTransportResponse {
      requests.update { $0 += 1 }
      time.advance(by: latency)
      throw HTTPUpstreamError(
        .notConnected, HTTPOrigin(usesTLS: true, host: "webhook", port: 9444), "cannot connect",
        mayHaveBeenProcessed: false)
    }

    func shutDown() {}

    /// Returns whether each operation was sent.
    func receives(_ operations: [StoreOperation], from client: StoreAPIClient) async -> [Bool] {
      var sent: [Bool] = []
      for operation in operations {
        let before = requests.current
        let request = StoreRequest(key: NamespacedKey(namespace: "demo", key: "k"))
        _ = try? await client.call(operation, request, deadline: time.now + .seconds(30))
        sent.append(requests.current > before)
      }
      return sent
    }

    func makeClient() throws -> StoreAPIClient {
      let settings = StoreAPIClient.Settings(
        host: "10.0.0.1", port: 9444, serverName: "webhook",
        tls: try NIOSSLContext(configuration: .makeClientConfiguration()), tokenFile: "/dev/null")
      return StoreAPIClient(settings, time: time) { _ in self }
    }
  }

  @Test func timeoutsDelayWaitersButNotHolders() async throws {
    let webhook = FailingWebhook(latency: .seconds(3))
    let client = try webhook.makeClient()
    let polls = await webhook.receives(Array(repeating: .acquire, count: 4), from: client)
    #expect(polls == [true, true, true, false])
    let others = await webhook.receives(
      [.renewLock, .releaseLock, .renewPermit, .acquirePermit], from: client)
    #expect(others == [true, true, true, false])
    webhook.time.advance(by: .seconds(8))
    #expect(await webhook.receives([.acquire], from: client) == [true])
  }

  @Test func refusedConnectionsDelayNobody() async throws {
    let webhook = FailingWebhook(latency: .zero)
    let polls = await webhook.receives(
      Array(repeating: .acquire, count: 10), from: try webhook.makeClient())
    #expect(polls == Array(repeating: true, count: 10))
  }
}
