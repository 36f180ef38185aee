import Logging
import NIOCore
import Redis
import RedisUpstream

/// The proxy's connection to one Redis Sentinel, which it asks where the primary and replicas are.
///
/// It polls once a second, and immediately when the sentinel publishes a failover event. It has no
/// timer: ``SentinelDiscovery`` calls ``tick()`` every 250 ms and reads ``report``.
final class SentinelLink {
  private static let ticksPerPoll = 4
  /// Sentinel's Pub/Sub channels for the start of a failover, the promotion and the new address.
  private static let failoverChannels = ["+elected-leader", "+promoted-slave", "+switch-master"]

  /// The result of the last poll; nil if the sentinel is unreachable or does not know the primary.
  private(set) var report: SentinelReport?
  private(set) var isAwaitingReply = false

  private let address: SocketAddress
  /// The entry of `--sentinel-address` that resolved to `address`.
  private let configuredAddress: RedisAddress
  private let configuration: SentinelOptions
  private let credentials: ReloadingCredentials
  private unowned let monitor: ServerMonitor
  private unowned let manager: UpstreamManager
  private let onPollFinished: () -> Void
  private let tlsCache = TLSContextCache()
  private var connection: RequestConnection?
  private var tickCount = 0
  /// An event arrived during a poll, whose replies may be older than the event.
  private var needsAnotherPoll = false
  private var lastFailure: String?
  private var isClosed = false

  init(
    address: SocketAddress, configuredAddress: RedisAddress, configuration: SentinelOptions,
    credentials: ReloadingCredentials, monitor: ServerMonitor, onPollFinished: @escaping () -> Void
  ) {
    self.address = address
    self.configuredAddress = configuredAddress
    self.configuration = configuration
    self.credentials = credentials
    self.monitor = monitor
    manager = monitor.manager
    self.onPollFinished = onPollFinished
  }

  /// Enforces the reply timeout. Once a second it also polls, or reconnects if necessary.
  func tick() {
    connection?.tick()
    let isDue = tickCount.isMultiple(of: Self.ticksPerPoll)
    tickCount += 1
    guard isDue, !isAwaitingReply else { return }
    if connection == nil { connect() } else { poll() }
  }

  func close() {
    isClosed = true
    connection?.close()
  }

  private func connect() {
    let login = credentials.current(at: configuredAddress)
    let newConnection = RequestConnection(monitoring: address, credentials: login, manager: manager)
    { [self] reason in
      connection = nil
      if !isClosed { finishPoll(nil, failure: reason) }
    }
    connection = newConnection
    newConnection.onUnsolicited = { [self] outcome in
      guard case .reply(let push) = outcome, let message = push.parsedReply.array?.last?.string,
        message.split(separator: " ").contains(configuration.masterName[...])
      else { return }
      if isAwaitingReply { needsAnotherPoll = true } else { poll() }
    }
    // RESP3 allows commands on a connection that has subscriptions.
    newConnection.query(RESPCommand("HELLO", "3")) { [self] reply in
      if reply.error == nil { subscribe() }
    }
    poll()
    let tls: RedisTLS? = configuredAddress.usesTLS ? manager.options.security.tls : nil
    let settings = Result { try tlsCache.settings(for: configuredAddress, tls: tls) }
    newConnection.open([address], tls: settings, timeout: .seconds(5))
  }

  private func subscribe() {
    for channel in Self.failoverChannels {
      connection?.query(RESPCommand("SUBSCRIBE", .string(channel))) { [self] reply in
        if reply.isCommandRefusal { monitor.reportRefusal(of: "SUBSCRIBE") }
      }
    }
  }

  private func poll() {
    isAwaitingReply = true
    needsAnotherPoll = false
    // `MASTER` returns `config-epoch`, Sentinel's failover counter. It is read first, so that an
    // old address is never paired with a newer counter.
    var masterReply = RESPValue.null
    var addressReply = RESPValue.null
    query("MASTER") { masterReply = $0 }
    query("GET-MASTER-ADDR-BY-NAME") { addressReply = $0 }
    query("REPLICAS") { [self] replicas in
      finishPoll(
        SentinelReport(master: masterReply, address: addressReply, replicas: replicas),
        failure: addressReply.error.map { String($0.prefix(200)) }
          ?? "it does not monitor '\(configuration.masterName)'; check --sentinel-master-name")
      if needsAnotherPoll { poll() }
    }
  }

  private func query(_ subcommand: String, _ handler: @escaping (RESPValue) -> Void) {
    let command = RESPCommand("SENTINEL", .string(subcommand), .string(configuration.masterName))
    connection?.query(command) { [self] reply in
      if reply.errorCode == "NOPERM" { monitor.reportRefusal(of: "SENTINEL \(subcommand)") }
      handler(reply)
    }
  }

  /// - Parameter failure: The reason to log if `result` is nil.
  private func finishPoll(_ result: SentinelReport?, failure: String) {
    if result == nil, failure != lastFailure {
      manager.logger.warning(
        "A sentinel cannot be used",
        metadata: ["sentinel": "\(address.text)", "reason": "\(failure)"])
    } else if result != nil, lastFailure != nil {
      manager.logger.notice(
        "A sentinel can be used again", metadata: ["sentinel": "\(address.text)"])
    }
    lastFailure = result == nil ? failure : nil
    report = result
    isAwaitingReply = false
    onPollFinished()
  }
}
