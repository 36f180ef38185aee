import Core
import Logging
import ObjectStore
import ServiceKit
import Testing

@testable import KeyValueServer

@Suite struct StoreHealthCheckTests {
  private let lines = Observed<[String]>([])
  private let failure = Observed<ObjectStoreError?>(nil)

  private func makeCheck() -> StoreHealthCheck {
    let logger = Logger(label: "test") { label in
      JSONLogHandler(
        label: label, level: .info,
        sink: LogSink { line in lines.update { $0.append(String(decoding: line, as: UTF8.self)) } })
    }
    return StoreHealthCheck(logger: logger) { () throws(ObjectStoreError) in
      if let failure = failure.current { throw failure }
    }
  }

  @Test func theReasonIsLoggedOnceAndNotExposed() async {
    let check = makeCheck()
    #expect(await check.health() == .healthy)
    #expect(lines.current.isEmpty)

    failure.update { $0 = ObjectStoreError(.denied, "there is no bucket values") }
    for _ in 0..<3 { #expect(await check.health() == .unhealthy("denied")) }
    #expect(lines.current.count == 1)
    #expect(lines.current.last?.contains("there is no bucket values") == true)

    failure.update { $0 = ObjectStoreError(.cancelled, "nobody waits for it") }
    #expect(await check.health() == .unhealthy("cancelled"))
    #expect(lines.current.count == 1)

    failure.update { $0 = nil }
    for _ in 0..<2 { #expect(await check.health() == .healthy) }
    #expect(lines.current.count == 2)
    #expect(lines.current.last?.contains("again") == true)
  }

  /// If the Pod were unready, clients could neither read nor delete values to free space.
  @Test func aFullStoreStaysReadyAndIsLogged() async {
    let check = makeCheck()
    failure.update { $0 = ObjectStoreError(.full, "no space left on device") }
    for _ in 0..<3 { #expect(await check.health() == .healthy) }
    #expect(lines.current.count == 1)
    #expect(lines.current.last?.contains("no space left on device") == true)
  }
}
