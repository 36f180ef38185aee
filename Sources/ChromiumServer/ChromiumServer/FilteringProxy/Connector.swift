import Core
import Glibc
import NIOCore
import NIOPosix
import NIOSOCKS

/// Resolves a destination, and connects to the first reachable address that the SSRF rules allow.
struct Connector {
  private let configuration: FilteringProxy.Configuration
  private let eventLoop: any EventLoop

  init(_ configuration: FilteringProxy.Configuration, on eventLoop: any EventLoop) {
    self.configuration = configuration
    self.eventLoop = eventLoop
  }

  /// Returns a channel with `autoRead` off, or fails within the configured timeout.
  func connect(to destination: SOCKSDestination) -> EventLoopFuture<any Channel> {
    let deadline = NIODeadline.now() + configuration.timeout
    let (lookup, eventLoop) = (configuration.lookup, eventLoop)
    let reachable =
      switch destination.host {
      case .address(let address):
        eventLoop.makeCompletedFuture { try lookup.allowedAddresses(among: [address]) }
      case .name(let name): lookup.resolve(name, deadline: deadline, on: eventLoop)
      }
    return reachable.flatMap { addresses in
      Self.connect(to: addresses[...], destination.port, deadline: deadline, on: eventLoop)
    }
  }

  /// Tries the addresses in order. Each gets half of the remaining time, and the last gets all of
  /// it.
  private static func connect(
    to addresses: ArraySlice<IPAddress>, _ port: Int, deadline: NIODeadline,
    on eventLoop: any EventLoop
  ) -> EventLoopFuture<any Channel> {
    guard let address = addresses.first else {
      return eventLoop.makeFailedFuture(NameResolutionError(reason: "the lookup returned nothing"))
    }
    let rest = addresses.dropFirst()
    let remaining = max(deadline - .now(), .milliseconds(1))
    let attempt = ClientBootstrap(group: eventLoop)
      .connectTimeout(rest.isEmpty ? remaining : .nanoseconds(remaining.nanoseconds / 2))
      .channelOption(.autoRead, value: false)
      .channelOption(.allowRemoteHalfClosure, value: true)
      .channelOption(.tcpOption(.tcp_nodelay), value: 1)
      .channelOption(.socketOption(.so_keepalive), value: 1)
      .connect(host: "\(address)", port: port)
    if rest.isEmpty { return attempt }
    return attempt.flatMapError { _ in
      connect(to: rest, port, deadline: deadline, on: eventLoop)
    }
  }
}

/// A connection error, as a SOCKS reply for the client and a reason for the log.
struct ConnectFailure {
  let reply: SOCKSServerReply
  let reason: String
  let isBlocked: Bool

  init(_ error: any Error) {
    isBlocked = error is AddressGuard.BlockedAddressError
    switch error {
    case let blocked as AddressGuard.BlockedAddressError:
      (reply, reason) = (.notAllowed, blocked.description)
    case let unresolved as NameResolutionError:
      (reply, reason) = (.hostUnreachable, unresolved.description)
    case let failure as NIOConnectionError:
      let first = failure.connectionErrors.first?.error
      (reply, reason) = Self.describe(first ?? failure)
    default: (reply, reason) = Self.describe(error)
    }
  }

  private static func describe(_ error: any Error) -> (SOCKSServerReply, String) {
    if case ChannelError.connectTimeout = error {
      return (.hostUnreachable, "connection timed out")
    }
    guard let error = error as? IOError else { return (.serverFailure, "\(error)") }
    let reason = String(cString: strerror(error.errnoCode)).lowercased()
    return switch error.errnoCode {
    case ECONNREFUSED: (.refused, reason)
    case ENETUNREACH: (.networkUnreachable, reason)
    default: (.hostUnreachable, reason)
    }
  }
}
