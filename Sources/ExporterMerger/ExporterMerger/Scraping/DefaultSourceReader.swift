import Core
import ExpositionFormats
import FoundationEssentials
import Gzip
import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceKit

/// Fetches the metrics of a source (a Prometheus exporter to merge) over HTTP or from a file.
///
/// Each request has a connection of its own, so a source that hangs delays no other.
struct DefaultSourceReader: SourceReader {
  private static let maximumRedirects = 5
  private static let redirectStatuses: Set = [301, 302, 303, 304, 305, 307, 308]

  func read(
    _ source: Source, _ request: SourceRequest
  ) async throws(ScrapeFailure) -> SourceResponse {
    var headers: HTTPHeaders = [
      "Accept": request.accept, "User-Agent": "exporter-merger",
      ScrapeTimeout.header: "\(request.timeout.seconds)",
      "Accept-Encoding": source.address.isLocal ? "identity" : "gzip",
      // Scrapes are far apart, so a pooled connection would run into the source's idle timeout.
      "Connection": "close",
    ]
    if let path = source.bearerTokenFile {
      headers.add(name: "Authorization", value: try BearerToken.authorization(fromFile: path))
    }
    switch source.address {
    case .file(let path): return try await FileSourceReader.read(path, request)
    case .unix(let socket, let target):
      return try await Self.get(
        "http://localhost\(target)", socket: socket, source.tls, headers, request)
    case .http(let url, let authorization):
      if let authorization { headers.add(name: "Authorization", value: authorization) }
      return try await Self.get(url, socket: nil, source.tls, headers, request)
    }
  }

  /// Loads a source's TLS files as a scrape would, without connecting.
  static func checkTLSFiles(of source: Source) throws(ScrapeFailure) {
    // Only the first read of a file waits for its disk without a limit. The token may come later.
    _ = try? source.bearerTokenFile.map(BearerToken.authorization(fromFile:))
    guard case .http(let url, _) = source.address, let location = Location(url) else { return }
    try makeClient(location.origin, socket: nil, source.tls, timeout: .seconds(1)).abort()
  }

  /// Follows redirects, except from a Unix socket. Credentials are sent only to the first origin.
  private static func get(
    _ url: String, socket: String?, _ tls: SourceTLS, _ headers: HTTPHeaders,
    _ request: SourceRequest
  ) async throws(ScrapeFailure) -> SourceResponse {
    guard var location = Location(url) else {
      throw ScrapeFailure(.connection, "the URL is invalid")
    }
    var headers = headers
    var tls = tls
    var visited: [Location] = []
    do {
      while visited.count <= maximumRedirects, !visited.contains(location) {
        visited.append(location)
        let client = try makeClient(location.origin, socket: socket, tls, timeout: request.timeout)
        defer { client.abort() }
        let response = try await client.send(
          HTTPUpstreamRequest(.GET, location.target, headers: headers))
        guard socket == nil, redirectStatuses.contains(response.status),
          let reference = response.header("location"),
          let next = Location(reference, relativeTo: location.url)
        else { return try await collect(response, request) }
        if next.origin != location.origin {
          headers.remove(name: "Authorization")
          tls = SourceTLS(caFile: tls.caFile)
        }
        location = next
      }
    } catch {
      throw failure(error)
    }
    throw ScrapeFailure(
      .connection, "the source redirects in a loop or more than \(maximumRedirects) times")
  }

  /// An absolute `http` or `https` URL.
  private struct Location: Equatable {
    let url: URL
    let origin: HTTPOrigin
    let target: String

    init?(_ reference: String, relativeTo base: URL? = nil) {
      guard let url = URL(string: reference, relativeTo: base)?.absoluteURL,
        let server = try? ServerURL(url.absoluteString), let origin = HTTPOrigin(server)
      else { return nil }
      (self.url, self.origin, target) = (url, origin, server.target)
    }
  }

  private static func makeClient(
    _ origin: HTTPOrigin, socket: String?, _ tls: SourceTLS, timeout: Duration
  ) throws(ScrapeFailure) -> HTTPUpstream {
    var configuration = HTTPUpstreamConfiguration(origin: origin, caFile: tls.caFile)
    try tls.checkAuthorities()
    configuration.identity = try tls.identity()
    configuration.unixSocketPath = socket
    configuration.connectTimeout = .seconds(10)
    configuration.waitTimeout = timeout
    configuration.responseTimeout = timeout
    configuration.bodyIdleTimeout = timeout
    configuration.allowsCloseDelimitedBodies = true
    do throws(HTTPUpstreamError) {
      return try HTTPUpstream(
        configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton.next())
    } catch {
      throw tls.failure(error)
    }
  }

  private static func collect(
    _ response: HTTPUpstreamResponse, _ request: SourceRequest
  ) async throws -> SourceResponse {
    guard response.status == 200 else {
      throw ScrapeFailure(.status, "the source responded with status \(response.status)")
    }
    let limit = request.maximumBytes
    let length = response.header("content-length").flatMap { Int($0) }
    let format = ExpositionFormat(
      contentType: response.header("content-type") ?? "")
    switch response.header("content-encoding")?.lowercased() {
    case nil, "identity":
      guard (length ?? 0) <= limit else { throw tooLarge(limit) }
      var bytes: [UInt8] = []
      bytes.reserveCapacity((length ?? 0) + 64)
      while let buffer = try await response.next() {
        guard bytes.count + buffer.readableBytes <= limit else { throw tooLarge(limit) }
        try request.reserve(buffer.readableBytes)
        bytes.append(contentsOf: buffer.readableBytesView)
      }
      return SourceResponse(bytes: bytes, format: format)
    case "gzip", "x-gzip":
      do {
        let reader = try GzipReader(limit: limit)
        var used = 0
        while let buffer = try await response.next() {
          try buffer.withUnsafeReadableBytes { bytes throws(GzipError) in
            try reader.append(bytes)
          }
          try request.reserve(reader.bytes.count - used)
          used = reader.bytes.count
        }
        return SourceResponse(bytes: try reader.finish(), format: format)
      } catch let error as GzipError {
        if case .tooLarge = error { throw tooLarge(limit) }
        throw ScrapeFailure(.encoding, "\(error)")
      }
    case _?: throw ScrapeFailure(.encoding, "unsupported Content-Encoding: only gzip is supported")
    }
  }

  private static func tooLarge(_ limit: Int) -> ScrapeFailure {
    ScrapeFailure(.tooLarge, "the response is larger than \(limit) bytes (--max-body-bytes)")
  }

  /// The client's errors name only the host and port, so they are safe to log.
  private static func failure(_ error: any Error) -> ScrapeFailure {
    guard let error = error as? HTTPUpstreamError else {
      return error as? ScrapeFailure ?? ScrapeFailure(.connection, "\(error)")
    }
    switch (error.kind, error.cause) {
    case (.timedOut, _), (.busy, _), (.cancelled, _), (_, ChannelError.connectTimeout?):
      return ScrapeFailure(.timeout, "the response timed out")
    case (_, let cause as NIOConnectionError):
      let reason = cause.connectionErrors.first.map { describe($0.error) } ?? "unknown host"
      return ScrapeFailure(.connection, "cannot connect to \(cause.host):\(cause.port): \(reason)")
    case (_, let cause as IOError): return ScrapeFailure(.connection, describe(cause))
    default: return ScrapeFailure(.connection, "\(error)")
    }
  }

  private static func describe(_ error: any Error) -> String {
    guard let error = error as? IOError else { return "\(error)" }
    return SystemError.text(error.errnoCode)
  }
}
