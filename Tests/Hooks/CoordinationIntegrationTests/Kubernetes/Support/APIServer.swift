import HTTPClient
import JSON
import LocalServers
import NIOCore
import NIOHTTP1
import NIOSSL
import TestSupport
import Testing

/// A real kube-apiserver, and an administrator's connection to it.
struct APIServer: Sendable {
  struct Request: Sendable {
    var method = HTTPMethod.GET
    let target: String
    var body: [UInt8] = []
    /// The user to impersonate.
    var user: String?

    var isWatch: Bool { target.contains("watch=") }
    var isWrite: Bool { method != .GET }
  }

  @TaskLocal fileprivate static var current: APIServer?

  /// The server of the enclosing ``SharedAPIServer`` trait.
  static var shared: APIServer { get throws { try #require(current) } }

  let process: KubernetesServer
  fileprivate let client: HTTPUpstream

  /// Sends a request and returns the response with its body unread. A PATCH is a merge patch.
  func open(_ request: Request) async throws -> HTTPUpstreamResponse {
    var sent = HTTPUpstreamRequest(request.method, request.target)
    sent.headers = [
      "Authorization": "Bearer \(process.token)",
      "Content-Type": "application/\(request.method == .PATCH ? "merge-patch+json" : "json")",
    ]
    if let user = request.user { sent.headers.add(name: "Impersonate-User", value: user) }
    if !request.body.isEmpty { sent.body = .bytes([ByteBuffer(bytes: request.body)]) }
    return try await client.send(sent)
  }

  /// Sends a request that has to succeed, and returns the object in the response.
  @discardableResult
  func send(
    _ method: HTTPMethod, _ target: String, _ body: JSONValue? = nil
  ) async throws -> JSONValue {
    let response = try await open(
      Request(method: method, target: target, body: body?.encoded ?? []))
    let text = String(buffer: try await response.collect(upTo: 16 << 20))
    try #require(response.status < 300, "\(method) \(target): \(text)")
    return try JSONValue(parsing: text)
  }

  /// Creates a namespace and returns its name.
  func newNamespace() async throws -> String {
    let created = try await send(
      .POST, "/api/v1/namespaces", ["metadata": ["generateName": "test-"]])
    return try #require(created["metadata"]?["name"]?.string)
  }
}

/// Starts the ``APIServer`` that a suite and its nested suites share.
struct SharedAPIServer: SuiteTrait, TestScoping {
  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @Sendable @concurrent () async throws -> Void
  ) async throws {
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.certificateVerification = .none
    tls.trustRoots = .certificates([])
    let context = try NIOSSLContext(configuration: tls)
    try await withLocalProcesses { processes in
      let process = try await processes.startKubernetesServer()
      try await withUpstream(process.port, tls: true) {
        $0.tlsContext = context
        // Each watch occupies a connection, and may be silent for the whole suite.
        $0.maximumConnections = 1024
        $0.bodyIdleTimeout = .seconds(3600)
      } _: { client in
        try await APIServer.$current.withValue(APIServer(process: process, client: client)) {
          try await function()
        }
      }
    }
  }
}

extension Trait where Self == SharedAPIServer {
  static var sharedAPIServer: SharedAPIServer { SharedAPIServer() }
}
