import Core
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import Synchronization

/// The HTTP client for STS, the container credentials endpoint and instance metadata.
final class CredentialHTTPClient: Sendable {
  private let eventLoopGroup: any EventLoopGroup
  private let authorityFile: String?
  private let clients = Mutex<[HTTPOrigin: HTTPUpstream]>([:])

  init(eventLoopGroup: any EventLoopGroup, authorityFile: String? = nil) {
    self.eventLoopGroup = eventLoopGroup
    self.authorityFile = authorityFile
  }

  /// Sends a request and returns its body, of up to 256 KiB. Retries network errors and 5xx.
  ///
  /// - Parameter serviceName: The name of the service, for error messages.
  func send(
    _ origin: HTTPOrigin, _ request: HTTPUpstreamRequest, serviceName: String, attempts: Int = 3
  ) async throws(AWSCredentialError) -> (status: Int, body: [UInt8]) {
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
    throw AWSCredentialError("\(serviceName) is not responding", cause: failure)
  }

  private func client(for origin: HTTPOrigin) throws(HTTPUpstreamError) -> HTTPUpstream {
    if let cached = clients.withLock({ $0[origin] }) { return cached }
    var configuration = HTTPUpstreamConfiguration(origin: origin, caFile: authorityFile)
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
  static func parse(_ body: [UInt8], serviceName: String) throws(AWSCredentialError)
    -> AWSCredentials
  {
    do {
      let root = try JSONDocument(
        parsing: body, limits: JSONDocument.Limits(bytes: 256 << 10, depth: 8, values: 256)
      ).root
      if let code = try root.field("Code")?.string, code != "Success" {
        throw AWSCredentialError(
          "\(serviceName) has no credentials: error code \(code.prefix(100))")
      }
      guard let id = try root.field("AccessKeyId")?.string,
        let secret = try root.field("SecretAccessKey")?.string
      else { throw AWSCredentialError("\(serviceName) responded without access keys") }
      let expiration = try root.field("Expiration")?.string
      let expires = expiration.flatMap(AWSTime.seconds(iso8601:))
      if expiration != nil, expires == nil {
        throw AWSCredentialError("\(serviceName) responded with an invalid Expiration")
      }
      return AWSCredentials(
        accessKeyID: id, secretAccessKey: secret, sessionToken: try root.field("Token")?.string,
        expires: expires)
    } catch let error as AWSCredentialError {
      throw error
    } catch {
      throw AWSCredentialError("\(serviceName) responded with invalid JSON")
    }
  }
}
