import Logging
import NIOCore
import Redis

/// Polls one sentinel and listens to its events, reconnecting as needed.
final class SentinelLink {
  private static let ticksPerPoll = 4
  /// The start of a failover, the promotion, and the change of address.
  private static let events = ["+elected-leader", "+promoted-slave", "+switch-master"]

  /// Nil while the sentinel is unreachable or does not know the primary.
  private(set) var report: SentinelReport?
  private(set) var isWaiting = false

  private let address: SocketAddress
  private let name: RedisAddress
  private let configuration: SentinelConfiguration
  private let credentials: ReloadingCredentials
  private unowned let worker: ProxyWorker
  private let onResult: () -> Void
  private let tlsCache = TLSContextCache()
  private var connection: ControlConnection?
  private var ticks = 0
  /// An event arrived during a poll, whose replies may be older than the event.
  private var needsAnotherPoll = false
  private var lastFailure: String?
  private var isClosed = false

  init(
    address: SocketAddress, name: RedisAddress, configuration: SentinelConfiguration,
    credentials: ReloadingCredentials, worker: ProxyWorker, onResult: @escaping () -> Void
  ) {
    self.address = address
    self.name = name
    self.configuration = configuration
    self.credentials = credentials
    self.worker = worker
    self.onResult = onResult
  }

  func tick() {
    connection?.tick()
    let isDue = ticks.isMultiple(of: Self.ticksPerPoll)
    ticks += 1
    guard isDue, !isWaiting else { return }
    if connection == nil { connect() } else { poll() }
  }

  func close() {
    isClosed = true
    connection?.close("it is no longer needed")
  }

  private func connect() {
    let login = credentials.current() ?? name.credentials
    let opened = ControlConnection(credentials: login) { [self] reason in
      connection = nil
      if !isClosed { finish(nil, failure: reason) }
    }
    connection = opened
    opened.onMessage = { [self] payload in
      guard payload.split(separator: " ").contains(configuration.masterName[...]) else { return }
      if isWaiting { needsAnotherPoll = true } else { poll() }
    }
    // RESP3 allows commands on a connection that has subscriptions.
    opened.send(RESPCommand("HELLO", "3")) { [self] reply in
      if reply.error == nil { subscribe() }
    }
    poll()
    let tls = name.usesTLS ? configuration.tls : nil
    opened.open(to: address, tls: { try tlsCache.settings(for: name, tls: tls) }, worker: worker)
  }

  private func subscribe() {
    for event in Self.events {
      connection?.send(RESPCommand("SUBSCRIBE", .string(event))) { [self] reply in
        if reply.isCommandRefusal { worker.monitor.reportRefusal(of: "SUBSCRIBE") }
      }
    }
  }

  private func poll() {
    isWaiting = true
    needsAnotherPoll = false
    // The epoch is read first, so that an old address is never paired with a new epoch.
    var master = RESPValue.null
    var primary = RESPValue.null
    query("MASTER") { master = $0 }
    query("GET-MASTER-ADDR-BY-NAME") { primary = $0 }
    query("REPLICAS") { [self] replicas in
      finish(
        SentinelReport(master: master, address: primary, replicas: replicas),
        failure: primary.error.map { String($0.prefix(200)) }
          ?? "it does not monitor '\(configuration.masterName)'; check --sentinel-master-name")
      if needsAnotherPoll { poll() }
    }
  }

  private func query(_ subcommand: String, _ handler: @escaping (RESPValue) -> Void) {
    let command = RESPCommand("SENTINEL", .string(subcommand), .string(configuration.masterName))
    connection?.send(command) { [self] reply in
      if reply.errorCode == "NOPERM" { worker.monitor.reportRefusal(of: "SENTINEL \(subcommand)") }
      handler(reply)
    }
  }

  /// - Parameter failure: The reason to log if `result` is nil.
  private func finish(_ result: SentinelReport?, failure: String) {
    if result == nil, failure != lastFailure {
      worker.logger.warning(
        "A sentinel cannot be used", metadata: ["sentinel": "\(address)", "reason": "\(failure)"])
    } else if result != nil, lastFailure != nil {
      worker.logger.notice("A sentinel can be used again", metadata: ["sentinel": "\(address)"])
    }
    lastFailure = result == nil ? failure : nil
    report = result
    isWaiting = false
    onResult()
  }
}
