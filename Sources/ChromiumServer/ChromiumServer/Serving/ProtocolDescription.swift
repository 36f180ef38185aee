import AsyncHTTPClient
import Core
import NIOCore
import NIOHTTP1

/// `/json/protocol`: which commands and events browsers know. All are alike, so one is asked once.
final class ProtocolDescription: Sendable {
  private enum State: Sendable {
    case unknown
    /// Somebody asks; others wait, so that many who ask at once start no more than one browser.
    case asked
    case known([UInt8])
  }

  private static let maximumBytes = 16 << 20

  private let pool: BrowserPool
  private let state = Observed(State.unknown)

  init(_ pool: BrowserPool) { self.pool = pool }

  func bytes() async throws -> [UInt8] {
    while true {
      let before = state.update { state in
        defer { if case .unknown = state { state = .asked } }
        return state
      }
      switch before {
      case .known(let bytes): return bytes
      case .asked:
        _ = try await state.first { state -> State? in
          if case .asked = state { nil } else { state }
        }
      case .unknown:
        do {
          let bytes = try await pool.withAny { try await Self.fetch($0.address) }
          state.update { $0 = .known(bytes) }
          return bytes
        } catch {
          state.update { $0 = .unknown }
          throw error
        }
      }
    }
  }

  private static func fetch(_ address: DevToolsAddress) async throws -> [UInt8] {
    let request = HTTPClientRequest(url: "http://127.0.0.1:\(address.port)/json/protocol")
    let response = try await HTTPClient.shared.execute(request, timeout: .seconds(15))
    guard response.status == .ok else {
      throw BrowserFailure("it answered \(response.status.code)")
    }
    let body = try await response.body.collect(upTo: maximumBytes)
    return Array(body.readableBytesView)
  }
}
