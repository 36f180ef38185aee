import Core
package import HTTPClient
package import JSON
package import NIOCore
import NIOHTTP1
package import NIOSSL
import Synchronization

/// The HTTP client for identity services and metadata servers. It never follows redirects.
package final class CredentialHTTPClient: Sendable {
  private let eventLoopGroup: any EventLoopGroup
  private let tls: NIOSSLContext?
  private let proxies: ProxyRules?
  private let authorityFile: String?
  private let clients = Mutex<[HTTPOrigin: HTTPUpstream]>([:])

  /// - Parameters:
  ///   - eventLoopGroup: Runs the connections.
  ///   - tls: The trusted CA certificates; `nil` uses the system's.
  ///   - authorityFile: A PEM file with CA certificates, which replaces `tls`.
  ///   - proxies: The proxies for HTTPS. Metadata servers use HTTP, so they are reached directly.
  package init(
    eventLoopGroup: any EventLoopGroup, tls: NIOSSLContext? = nil, authorityFile: String? = nil,
    proxies: ProxyRules? = nil
  ) {
    self.eventLoopGroup = eventLoopGroup
    self.tls = authorityFile == nil ? tls : nil
    self.authorityFile = authorityFile
    self.proxies = proxies
  }

  /// Sends a request whose response is JSON. Retries network errors and 5xx.
  ///
  /// - Parameters:
  ///   - origin: The server.
  ///   - request: The request, which must be safe to repeat.
  ///   - attempts: The maximum number of attempts, including the first.
  /// - Returns: The body of a response with status 200.
  /// - Throws: An error with the status and the service's error code. It omits the service's
  ///   message, which can repeat credentials.
  package func json(
    from origin: HTTPOrigin, _ request: HTTPUpstreamRequest, attempts: Int = 3
  ) async throws(CredentialError) -> JSONNode {
    let (status, body) = try await send(
      origin, request, serviceName: "\(origin)", attempts: attempts)
    let root = try? JSONDocument(parsing: body, limits: .init(values: 1024)).root
    if status == 200, let root { return root }
    // The fields of AWS, of OAuth 2.0, and of Microsoft Entra ID.
    let codes = [
      try? root?.field("__type")?.string, try? root?.field("error")?.string,
      try? root?.field("error_codes")?.elements.first?.number,
    ]
    let details = codes.compactMap { $0?.oneLine(to: 100) }.map { ", \($0)" }.joined()
    throw CredentialError("\(origin) sent no credentials: status \(status)\(details)")
  }

  /// Like ``json(from:_:attempts:)``, for a form that is safe to repeat.
  package func post(
    form fields: [String: String], to origin: HTTPOrigin, path: String
  ) async throws(CredentialError) -> JSONNode {
    let request = HTTPUpstreamRequest(
      .POST, path, headers: ["Content-Type": "application/x-www-form-urlencoded"],
      body: .bytes([ByteBuffer(string: Self.form(fields))]), isIdempotent: true)
    return try await json(from: origin, request)
  }

  static func form(_ fields: [String: String]) -> String {
    fields.map { "\($0)=\(PercentEncoding.encode($1))" }.sorted().joined(separator: "&")
  }

  /// Sends a request and returns its body, of up to 256 KiB. Retries network errors and 5xx.
  ///
  /// - Parameter serviceName: The name of the service, for error messages.
  func send(
    _ origin: HTTPOrigin, _ request: HTTPUpstreamRequest, serviceName: String, attempts: Int = 3
  ) async throws(CredentialError) -> (status: Int, body: [UInt8]) {
    var backoff = Backoff(.milliseconds(200) ... .seconds(1))
    var failure: HTTPUpstreamError?
    for attempt in 0..<attempts {
      if attempt > 0 { try? await Task.sleep(for: backoff.next()) }
      do throws(HTTPUpstreamError) {
        let client = try client(for: origin)
        let response = try await client.send(request)
        let body = try await response.collect(upTo: 256 << 10)
        if response.status < 500 || attempt == attempts - 1 {
          return (response.status, Array(body.readableBytesView))
        }
      } catch {
        failure = error
      }
    }
    throw CredentialError("\(serviceName) is not responding", cause: failure)
  }

  private func client(for origin: HTTPOrigin) throws(HTTPUpstreamError) -> HTTPUpstream {
    if let cached = clients.withLock({ $0[origin] }) { return cached }
    var configuration = HTTPUpstreamConfiguration(origin: origin, caFile: authorityFile)
    configuration.tlsContext = tls
    configuration.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
    configuration.maximumConnections = 2
    configuration.connectTimeout = .seconds(1)
    configuration.responseTimeout = .seconds(5)
    configuration.idleTimeout = .seconds(2)
    let client = try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoopGroup)
    // If two tasks race here, both clients work and only one is cached.
    clients.withLock { $0[origin] = client }
    return client
  }

  /// Parses the JSON credentials of the container endpoint and of instance metadata.
  static func parse(_ body: [UInt8], serviceName: String) throws(CredentialError)
    -> AWSCredentials
  {
    do {
      let root = try JSONDocument(
        parsing: body, limits: JSONDocument.Limits(bytes: 256 << 10, depth: 8, values: 256)
      ).root
      if let code = try root.field("Code")?.string, code != "Success" {
        throw CredentialError(
          "\(serviceName) has no credentials: error code \(code.prefix(100))")
      }
      guard let id = try root.field("AccessKeyId")?.string,
        let secret = try root.field("SecretAccessKey")?.string
      else { throw CredentialError("\(serviceName) responded without access keys") }
      let expiration = try root.field("Expiration")?.string
      let expires = expiration.flatMap(RFC3339Timestamp.seconds(parsing:))
      if expiration != nil, expires == nil {
        throw CredentialError("\(serviceName) responded with an invalid Expiration")
      }
      return AWSCredentials(
        accessKeyID: id, secretAccessKey: secret, sessionToken: try root.field("Token")?.string,
        expires: expires)
    } catch let error as CredentialError {
      throw error
    } catch {
      throw CredentialError("\(serviceName) responded with invalid JSON")
    }
  }
}
