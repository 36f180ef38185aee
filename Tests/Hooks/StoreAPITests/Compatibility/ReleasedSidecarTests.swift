import Coordination
import Core
import Foundation
import JSON
import LocalServers
import NIOHTTP1
import PodContract
import TestSupport
import Testing

@testable import StoreAPI

/// Replays the requests in `Tests/Hooks/Samples`. A failure means that an upgrade of the webhook
/// would break running Pods, so change the code and not the samples.
@Suite(.timeLimit(.minutes(2))) struct ReleasedSidecarTests {
  private static func first(_ path: String) throws -> RecordedExchange {
    try #require(try RecordedExchange.all(in: "storeAPI").first { $0.path == path })
  }

  @Test(arguments: try RecordedExchange.all(in: "storeAPI").filter { $0["token"] != nil })
  func aRequestHasItsRecordedResult(exchange: RecordedExchange) async throws {
    try await ReplayWebhook.with(exchange) { webhook async throws in
      let (status, body) = try await webhook.send(exchange)
      #expect(status == exchange["status"]?.integer, "\(body)")
      if exchange.path.hasSuffix("/watch") {
        // This wakeup makes up for those that the sidecar has missed between two watches.
        #expect(body.utf8.contains(UInt8(ascii: "\n")))
        return
      }
      #expect(try exchange.differences(inResponse: body) == [])
      let name = exchange["written"]?["metadata"]?["name"]?.string ?? ""
      #expect(exchange.differences(inLease: webhook.cluster.leases.current[name]) == [])
    }
  }

  @Test(arguments: try RecordedExchange.all(in: "storeAPI").filter { $0["token"] == nil })
  func aWitnessPromisesForTheTicketOfItsBinding(promise: RecordedExchange) async throws {
    let bind = try Self.first("/v1/locks/bind")
    try await ReplayWebhook.with(bind) { webhook async throws in
      try await webhook.connectWitness()
      let binding = try JSONValue(parsing: await webhook.send(bind).body)["witness"]
      let ticket = try #require(binding?["ticket"]?.string)
      // The first Lease is the lock's, which names the recorded witness instead of this one.
      for notice in promise.leases.dropFirst() { webhook.cluster.store(notice) }
      _ = try await webhook.locks.keys(deadline: webhook.deadline)
      let (status, body) = try await webhook.send(promise, bearer: ticket)
      #expect(status == 200)
      #expect(try promise.differences(inResponse: body) == [])
    }
  }

  /// The sidecar switches to its other token after 401, and to another replica after 429 or 5xx.
  @Test(arguments: ["/v1/locks/extend", "/v1/permits/heartbeat"])
  func aFailedRenewalHasAStatusThatTheSidecarActsOn(path: String) async throws {
    let exchange = try Self.first(path)
    try await ReplayWebhook.with(exchange) { webhook async throws in
      #expect(try await webhook.send(exchange, bearer: "").status == 401)
      #expect(try await webhook.send(exchange).status == 200)
      webhook.cluster.isDown.update { $0 = true }
      #expect(try await webhook.send(exchange).status >= 500)
    }
    #expect(StoreAPIError(.throttled, "").status.code == 429)
  }

  /// After six seconds of silence, the sidecar takes its replica for dead.
  @Test func aWatchIsNeverSilentForSixSecondsAndALineFeedIsAWakeup() async throws {
    try await ReplayWebhook.with(Self.first("/v1/locks/watch")) { webhook async throws in
      let written = Observed<[String]>([])
      let wake = Observed<(@Sendable () -> Void)?>(nil)
      func piece(_ index: Int) async throws -> String {
        try await written.first { $0.dropFirst(index).first }
      }
      try await withThrowingTaskGroup(of: Void.self) { group async throws in
        defer { group.cancelAll() }
        group.addTask {
          try await webhook.handler.follow { onWakeup in
            wake.update { $0 = onWakeup }
          } write: { text in
            written.update { $0.append(text) }
          }
        }
        _ = try await piece(0)
        await webhook.time.settle()
        let alarm = try #require(webhook.time.nextAlarm)
        #expect(alarm - webhook.time.now <= .seconds(5))
        webhook.time.advance(to: alarm)
        #expect(try await piece(1) == " ")
        try await wake.first { $0 }()
        #expect(try await piece(2) == "\n")
      }
    }
  }

  @Test func theServersTimeoutsFitThoseOfTheSidecar() {
    // The sidecar reuses a connection that has been idle for up to this long.
    #expect(StoreRequest.idleTimeout > .seconds(240))
    // It counts a watch that has not ended by then as a failure.
    #expect(StoreRequest.watchDuration < .seconds(306))
  }

  @Test(arguments: try RecordedExchange.all(in: "direct"))
  func aWriteAtTheAPIServerRenewsOrReleases(exchange: RecordedExchange) async throws {
    let patched = try #require(exchange["response"])
    let name = exchange.leases.first?["metadata"]?["annotations"]?[
      "hippocampus.kaidotio.github.io/key"]
    let key = try #require(name?.string.flatMap(NamespacedKey.init(parsing:)))
    try await ReplayWebhook.with(exchange) { webhook async throws in
      func timeLeft() async throws -> Duration? {
        try await webhook.locks.inspect(key, deadline: webhook.deadline).owner?.timeLeft
      }
      func isHeld() async throws -> Bool {
        if try await timeLeft() != nil { return true }
        return try await !webhook.permits.permits(key, deadline: webhook.deadline).isEmpty
      }
      #expect(try await isHeld())
      let expiration = try await timeLeft()
      webhook.time.advance(by: .seconds(5))
      webhook.cluster.store(patched)
      if exchange["name"] == "renewal" {
        #expect(try await timeLeft() == expiration)
      } else {
        #expect(try await !isHeld())
      }
    }
  }

  @Test(arguments: [
    // After a refusal with these words, the sidecar tries again with a later time.
    "may only move renewTime forward",
    // The annotation in which it marks its release, and the one that names its token.
    "released.hippocampus.kaidotio.github.io/", "hippocampus.kaidotio.github.io/renewers",
  ])
  func theChartsPolicyKeepsTheWordsThatTheSidecarReliesOn(words: String) throws {
    let path = "\(Repository.root)/cluster/charts/hippocampus/templates/sidecar_account.yaml"
    let hasWords = try String(contentsOfFile: path, encoding: .utf8).contains(words)
    #expect(hasWords)
  }
}
