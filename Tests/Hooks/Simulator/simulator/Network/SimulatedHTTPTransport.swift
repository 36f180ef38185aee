import HTTPClient
import NIOCore
import NIOHTTP1

/// An HTTP client on the simulated network. Like a pool of persistent connections, it mostly stays
/// with one server until a request fails.
// Confined to the scheduler's thread.
final class SimulatedHTTPTransport: HTTPTransport, @unchecked Sendable {
  /// A part of a response. All but the last have only a piece of the body.
  struct Part: Sendable {
    var status = 200
    var body: [UInt8] = []
    var isLast = true
  }

  typealias Responder = Call<Part>.Responder

  // Confined to the scheduler's thread.
  private final class Response: HTTPTransportResponse, @unchecked Sendable {
    let status: Int
    let headers = HTTPHeaders()
    private let transport: SimulatedHTTPTransport
    private var call: Call<Part>?
    private var unread: [UInt8]

    init(_ first: Part, of call: Call<Part>, from transport: SimulatedHTTPTransport) {
      status = first.status
      unread = first.body
      self.call = first.isLast ? nil : call
      self.transport = transport
    }

    func next() async throws(HTTPUpstreamError) -> ByteBuffer? {
      while unread.isEmpty, let call {
        let part = try await transport.next(
          of: call, within: transport.configuration.bodyIdleTimeout)
        if part.isLast { close() }
        unread = part.body
      }
      return unread.isEmpty ? nil : ByteBuffer(bytes: exchange(&unread, with: []))
    }

    func collect(upTo limit: Int) async throws(HTTPUpstreamError) -> ByteBuffer {
      var body = ByteBuffer()
      while let chunk = try await next() { body.writeImmutableBuffer(chunk) }
      return body
    }

    func close() { call = nil }
  }

  private let configuration: HTTPUpstreamConfiguration
  private let client: SimulatedProcess
  private let service: any HTTPService
  private let network: Network
  private var host: Host?

  init(
    _ configuration: HTTPUpstreamConfiguration, from client: SimulatedProcess,
    to service: any HTTPService, on network: Network
  ) {
    self.configuration = configuration
    self.client = client
    self.service = service
    self.network = network
  }

  func response(
    to request: HTTPUpstreamRequest
  ) async throws(HTTPUpstreamError) -> any HTTPTransportResponse {
    if Task.isCancelled { throw error(.cancelled) }
    let host =
      host.flatMap { $0.process.isAlive && .random(probability: network.affinity) ? $0 : nil }
      ?? service.chooseHost(at: configuration.address)
    self.host = host
    let call = Call<Part>(service.operation(of: request), from: client, to: host, on: network) {
      [service] in service.serve(request, $0)
    }
    let timeout = request.responseTimeout ?? configuration.responseTimeout
    return Response(try await next(of: call, within: timeout), of: call, from: self)
  }

  func shutDown() {}

  private func next(of call: Call<Part>, within timeout: Duration) async throws(HTTPUpstreamError)
    -> Part
  {
    do {
      return try await call.next(timeout: timeout)
    } catch {
      host = nil
      throw self.error(error)
    }
  }

  private func error(_ failure: Call<Part>.Failure) -> HTTPUpstreamError {
    let kind: HTTPUpstreamError.Kind =
      switch failure {
      case .refused: .notConnected
      case .reset: .closed
      case .timedOut: .timedOut
      case .cancelled: .cancelled
      }
    return HTTPUpstreamError(
      kind, configuration.origin, "\(failure)", mayHaveBeenProcessed: failure != .refused)
  }
}

/// The servers behind one HTTP address.
protocol HTTPService: Sendable {
  /// The server that a new connection reaches. The address can name one.
  func chooseHost(at address: String?) -> Host
  /// What kind of request this is, without the names of objects.
  func operation(of request: HTTPUpstreamRequest) -> String
  func serve(_ request: HTTPUpstreamRequest, _ responder: SimulatedHTTPTransport.Responder)
}

extension HTTPUpstreamRequest {
  var bodyBytes: [UInt8] {
    guard case .bytes(let buffers) = body else { return [] }
    return buffers.flatMap(\.readableBytesView)
  }

  var bearerToken: String {
    String(headers.first(name: "Authorization")?.dropFirst("Bearer ".count) ?? "")
  }
}

extension SimulatedHTTPTransport.Responder {
  func send(_ part: SimulatedHTTPTransport.Part) { send(part, outcome: String(part.status)) }
}
