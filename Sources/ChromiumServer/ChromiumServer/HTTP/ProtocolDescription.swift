import Core
import HTTPClient
import NIOCore
import NIOHTTP1

/// Fetches and caches `/json/protocol`, the DevTools Protocol schema that all browsers share.
final class ProtocolDescription: Sendable {
  private enum State: Sendable {
    case unknown
    /// Other requests wait for this one, so that concurrent requests launch at most one browser.
    case fetching
    case known([UInt8])
  }

  private static let maximumBytes = 16 << 20

  private let pool: BrowserPool
  private let group: any EventLoopGroup
  private let state = Observed(State.unknown)

  init(_ pool: BrowserPool, on group: any EventLoopGroup) {
    self.pool = pool
    self.group = group
  }

  func bytes() async throws -> [UInt8] {
    while true {
      let before = state.update { state in
        defer { if case .unknown = state { state = .fetching } }
        return state
      }
      switch before {
      case .known(let bytes): return bytes
      case .fetching:
        _ = try await state.first { state -> State? in
          if case .fetching = state { nil } else { state }
        }
      case .unknown:
        do {
          let bytes = try await pool.withAnyBrowser { try await fetch($0.address) }
          state.update { $0 = .known(bytes) }
          return bytes
        } catch {
          state.update { $0 = .unknown }
          throw error
        }
      }
    }
  }

  private func fetch(_ address: DevToolsAddress) async throws -> [UInt8] {
    let origin = HTTPOrigin(usesTLS: false, host: DevToolsAddress.host, port: address.port)
    let upstream = try HTTPUpstream(
      configuration: HTTPUpstreamConfiguration(origin: origin), eventLoopGroup: group.next())
    defer { upstream.shutDown() }
    let response = try await upstream.send(
      HTTPUpstreamRequest(.GET, "/json/protocol", deadline: .now() + .seconds(15)))
    guard response.status == 200 else {
      throw BrowserError("the browser responded with status \(response.status)")
    }
    return Array(try await response.collect(upTo: Self.maximumBytes).readableBytesView)
  }
}
