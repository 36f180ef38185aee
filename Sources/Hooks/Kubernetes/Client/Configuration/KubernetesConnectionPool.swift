import HTTPClient
import NIOCore
import NIOHTTP1
import Synchronization

/// Connections to the API server, by the certificates that hold now.
///
/// Files are read for each request, which is a few a minute: what is replaced in them counts from the
/// next one on, and connections are opened anew only when certificates are others.
final class KubernetesConnectionPool: Sendable {
  private struct TLSMaterial: Hashable {
    let authorities: [UInt8]?
    let identity: HTTPClientIdentity?
  }

  private let access: KubernetesAccess
  private let eventLoopGroup: any EventLoopGroup
  private let readFile: FileReader
  private let current = Mutex<(material: TLSMaterial, upstream: HTTPUpstream)?>(nil)

  init(
    _ access: KubernetesAccess, eventLoopGroup: any EventLoopGroup, readFile: @escaping FileReader
  ) {
    self.access = access
    self.eventLoopGroup = eventLoopGroup
    self.readFile = readFile
  }

  deinit { current.withLock { $0 }?.upstream.shutDown() }

  func upstream() throws(KubernetesError) -> HTTPUpstream {
    var identity: HTTPClientIdentity?
    if let (chain, key) = access.certificate {
      identity = HTTPClientIdentity(
        certificates: try chain.read(readFile, "client certificate"),
        key: try key.read(readFile, "client key"))
    }
    let material = TLSMaterial(
      authorities: try access.authorities?.read(readFile, "certificate authority"),
      identity: identity)
    // Made under the lock: of two that were made at once, one would be closed under its request.
    let (upstream, last) = try current.withLock { current throws(KubernetesError) in
      if let current, current.material == material { return (current.upstream, nil as HTTPUpstream?) }
      let upstream = try make(material)
      defer { current = (material, upstream) }
      return (upstream, current?.upstream)
    }
    last?.shutDown()
    return upstream
  }

  private func make(_ material: TLSMaterial) throws(KubernetesError) -> HTTPUpstream {
    var configuration = HTTPUpstreamConfiguration(origin: access.server)
    configuration.address = access.address
    configuration.authorities = material.authorities
    configuration.identity = material.identity
    // One watch, and what is asked beside it.
    configuration.maximumConnections = 8
    configuration.bodyIdleTimeout = KubernetesClient.idleTimeout
    do throws(HTTPUpstreamError) {
      return try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoopGroup)
    } catch {
      throw KubernetesError(.configuration, "\(error)")
    }
  }

  func headers() throws(KubernetesError) -> HTTPHeaders {
    var headers: HTTPHeaders = ["User-Agent": "hippocampus"]
    guard let token = try access.token?.read(readFile, "token") else { return headers }
    let text = String(decoding: token, as: UTF8.self).filter { !$0.isWhitespace }
    headers.add(name: "Authorization", value: "Bearer \(text)")
    return headers
  }
}
