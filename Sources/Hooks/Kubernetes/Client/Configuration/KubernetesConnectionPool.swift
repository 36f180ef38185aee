import HTTPClient
import NIOHTTP1
import Synchronization

/// The connections to the API server, using the current certificates and token.
///
/// The files are read for each request, so a rotation takes effect at once. The connections are
/// replaced only when the certificates change.
final class KubernetesConnectionPool: Sendable {
  private struct TLSMaterial: Hashable {
    let authorities: [UInt8]?
    let identity: HTTPClientIdentity?
  }

  private let configuration: KubernetesConfiguration
  private let makeTransport: HTTPTransport.Factory
  private let maximumConnections: Int
  private let readFile: FileReader
  private let current = Mutex<(material: TLSMaterial, upstream: any HTTPTransport)?>(nil)

  init(
    _ configuration: KubernetesConfiguration, maximumConnections: Int,
    readFile: @escaping FileReader, makeTransport: @escaping HTTPTransport.Factory
  ) {
    self.configuration = configuration
    self.makeTransport = makeTransport
    self.maximumConnections = maximumConnections
    self.readFile = readFile
  }

  deinit { current.withLock { $0 }?.upstream.shutDown() }

  func upstream() throws(KubernetesError) -> any HTTPTransport {
    var identity: HTTPClientIdentity?
    if let (chain, key) = configuration.certificate {
      identity = HTTPClientIdentity(
        certificates: try chain.read(readFile, "client certificate"),
        key: try key.read(readFile, "client key"))
    }
    let material = TLSMaterial(
      authorities: try configuration.authorities?.read(readFile, "certificate authority"),
      identity: identity)
    // Create it under the lock. Otherwise one of two concurrent pools would be closed while in use.
    let (upstream, last) = try current.withLock { current throws(KubernetesError) in
      if let current, current.material == material {
        return (current.upstream, nil as (any HTTPTransport)?)
      }
      let upstream = try make(material)
      defer { current = (material, upstream) }
      return (upstream, current?.upstream)
    }
    last?.shutDown()
    return upstream
  }

  private func make(_ material: TLSMaterial) throws(KubernetesError) -> any HTTPTransport {
    var settings = HTTPUpstreamConfiguration(origin: configuration.server)
    settings.address = configuration.address
    settings.caCertificates = material.authorities
    settings.identity = material.identity
    settings.maximumConnections = maximumConnections
    settings.bodyIdleTimeout = KubernetesClient.idleTimeout
    do throws(HTTPUpstreamError) {
      return try makeTransport(settings)
    } catch {
      throw KubernetesError(.configuration, "\(error)")
    }
  }

  func headers() throws(KubernetesError) -> HTTPHeaders {
    var headers: HTTPHeaders = ["User-Agent": "hippocampus"]
    guard let token = try configuration.token?.read(readFile, "token") else { return headers }
    // A file can end in a line break.
    let text = String(decoding: token.filter { $0 > UInt8(ascii: " ") }, as: UTF8.self)
    headers.add(name: "Authorization", value: "Bearer \(text)")
    return headers
  }
}
