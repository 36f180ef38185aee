import AsyncHTTPClient
import Core
import Glibc
import LocalServers
import Logging
import Metrics
import NIOCore
import NIOSSL
import ServiceKit
import TLS
import Testing

@Suite(.timeLimit(.minutes(2))) struct ServingCertificatesTests {
  private let registry = PrometheusRegistry()
  private let lines = Observed<[String]>([])

  private func load(_ directory: String) throws -> ServingCertificates {
    let logger = Logger(label: "test") { [lines] label in
      let sink = LogSink { line in lines.update { $0.append(String(decoding: line, as: UTF8.self)) }
      }
      return JSONLogHandler(label: label, level: .info, sink: sink)
    }
    return try ServingCertificates(
      directory: directory, interval: .milliseconds(20), metrics: registry, logger: logger)
  }

  /// Waits for the log line with this index, and returns it.
  private func logLine(_ index: Int) async throws -> String {
    try await lines.first { $0.count > index ? $0[index] : nil }
  }

  private func exposes(_ line: String) -> Bool {
    String(decoding: registry.expose(), as: UTF8.self).contains(line + "\n")
  }

  /// One request on a connection of its own.
  private func get(
    _ server: MonitorServer, trusting authority: TestCertificate,
    as client: TestCertificate? = nil
  ) async throws -> String {
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.trustRoots = .certificates(
      try NIOSSLCertificate.fromPEMBytes(Array(authority.certificate.utf8)))
    if let client {
      tls.certificateChain = try NIOSSLCertificate.fromPEMBytes(Array(client.certificate.utf8))
        .map { .certificate($0) }
      tls.privateKey = .privateKey(
        try NIOSSLPrivateKey(bytes: Array(client.key.utf8), format: .pem))
    }
    var configuration = HTTPClient.Configuration(tlsConfiguration: tls)
    configuration.timeout.connect = .seconds(120)
    // A refused certificate stays refused.
    configuration.connectionPool.retryConnectionEstablishment = false
    let http = HTTPClient(
      eventLoopGroup: HTTPClient.defaultEventLoopGroup, configuration: configuration)
    do {
      let port = server.address.port ?? 0
      let response = try await http.execute(
        HTTPClientRequest(url: "https://localhost:\(port)/"), timeout: .seconds(120))
      let text = String(buffer: try await response.body.collect(upTo: 1024))
      try await http.shutdown()
      return text
    } catch {
      try await http.shutdown()
      throw error
    }
  }

  private func server(_ tls: @escaping MonitorServer.TLSHandlerFactory) throws -> MonitorServer {
    var limits = MonitorServer.Limits()
    limits.headTimeout = .hours(1)
    limits.bodyTimeout = .hours(1)
    limits.responseTimeout = .hours(1)
    return try MonitorServer(
      name: "test", address: .tcp(host: "127.0.0.1", port: 0), tls: tls, limits: limits,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    ) { _ in .text("secure") }
  }

  @Test func newConnectionsGetTheNewCertificateAfterASwapOfTheDirectory() async throws {
    try await withLocalProcesses { processes in
      let directory = processes.directory
      let old = try TestCertificate(name: "old", expiry: 4_000_000_000)
      let new = try TestCertificate(name: "new", expiry: 4_000_000_060)
      // The layout of a mounted Secret: tls.crt -> ..data/tls.crt, ..data -> a directory.
      for (name, certificate) in [("..1", old), ("..2", new)] {
        mkdir(directory + "/" + name, 0o700)
        try certificate.write(to: directory + "/" + name)
      }
      symlink("..1", directory + "/..data")
      symlink("..data/tls.crt", directory + "/tls.crt")
      symlink("..data/tls.key", directory + "/tls.key")

      let certificates = try load(directory)
      let server = try server(try certificates.handlerFactory(server: "test"))
      #expect(exposes("certificate_expiry_timestamp_seconds 4000000000"))
      try await withTaskScope { scope in
        scope.run { try? await server.run() }
        let oldResponse = try await get(server, trusting: old)
        #expect(oldResponse == "secure\n")
        symlink("..2", directory + "/..data_tmp")
        rename(directory + "/..data_tmp", directory + "/..data")
        certificates.reloadIfChanged()
        let newResponse = try await get(server, trusting: new)
        #expect(newResponse == "secure\n")
        await #expect(throws: (any Error).self) { try await get(server, trusting: old) }
      }
      #expect(lines.current.first?.contains("Certificate reloaded") == true)
      #expect(exposes("certificate_expiry_timestamp_seconds 4000000060"))
      #expect(exposes("certificate_reloads_total 1"))
      #expect(
        exposes(
          "# HELP certificate_reloads_total Certificates reloaded after a change."))
    }
  }

  @Test func aBadPairLeavesTheLastGoodOne() async throws {
    try await withLocalProcesses { processes in
      let directory = processes.directory
      let old = try TestCertificate(name: "old")
      let new = try TestCertificate(name: "new")
      try old.write(to: directory)
      let certificates = try load(directory)
      let server = try server(try certificates.handlerFactory(server: "test"))
      try await withTaskScope { scope in
        scope.run { try? await server.run() }
        scope.run { try? await certificates.run() }
        try replaceFile(with: new.key, at: directory + "/tls.key")
        let first = try await logLine(0)
        #expect(first.contains("does not belong to"))
        let oldResponse = try await get(server, trusting: old)
        #expect(oldResponse == "secure\n")
        #expect(await certificates.healthCheck() == .healthy)
        try replaceFile(with: new.certificate, at: directory + "/tls.crt")
        let second = try await logLine(1)
        #expect(second.contains("Certificate reloaded"))
        let newResponse = try await get(server, trusting: new)
        #expect(newResponse == "secure\n")
      }
      #expect(!exposes("certificate_reload_failures_total 0"))
    }
  }

  @Test func readsFilesOnlyWhenTheyHaveChanged() async throws {
    try await withLocalProcesses { processes in
      let directory = processes.directory
      let pair = try TestCertificate(name: "same")
      try pair.write(to: directory)
      let certificates = try load(directory)
      certificates.reloadIfChanged()
      #expect(exposes("certificate_reloads_total 0"))
      try pair.write(to: directory)
      certificates.reloadIfChanged()
      #expect(exposes("certificate_reloads_total 1"))
    }
  }

  @Test func mutualTLSRequiresACertificateFromTheCA() async throws {
    try await withLocalProcesses { processes in
      let directory = processes.directory
      let serving = try TestCertificate(name: "server")
      let client = try TestCertificate(name: "client")
      try serving.write(to: directory)
      try replaceFile(with: client.certificate, at: directory + "/ca.crt")
      let certificates = try load(directory)
      let server = try server(
        try certificates.handlerFactory(server: "test", clientCAFile: directory + "/ca.crt"))
      try await withTaskScope { scope in
        scope.run { try? await server.run() }
        let servingResponse = try await get(server, trusting: serving, as: client)
        #expect(servingResponse == "secure\n")
        await #expect(throws: (any Error).self) { try await get(server, trusting: serving) }
        await #expect(throws: (any Error).self) {
          try await get(server, trusting: serving, as: serving)
        }
      }
    }
  }

  @Test func reportsMissingFiles() {
    let error = #expect(throws: FatalError.self) { try load("/nonexistent") }
    #expect(error?.code == .certificates)
    #expect(
      error?.message
        == "cannot read /nonexistent/tls.crt (no such file or directory): mount a Secret with "
        + "tls.crt and tls.key there, or name another directory")
  }

  @Test func reportsInvalidFiles() async throws {
    try await withLocalProcesses { processes in
      let directory = processes.directory
      let pair = try TestCertificate(name: "a")
      try pair.write(to: directory)
      try replaceFile(with: "nonsense", at: directory + "/tls.crt")
      let nonsense = #expect(throws: FatalError.self) { try load(directory) }
      #expect(nonsense?.message.contains("are not a certificate chain and") == true)
      try replaceFile(with: try TestCertificate(name: "b").certificate, at: directory + "/tls.crt")
      let mismatch = #expect(throws: FatalError.self) { try load(directory) }
      #expect(mismatch?.message.contains("does not belong to the certificate") == true)
      try pair.write(to: directory)
      let certificates = try load(directory)
      let missing = #expect(throws: FatalError.self) {
        try certificates.serverConfiguration(clientCAFile: directory + "/none")
      }
      #expect(missing?.message.contains("cannot read the client CA file") == true)
      let empty = #expect(throws: FatalError.self) {
        try certificates.serverConfiguration(clientCAFile: directory + "/tls.key")
      }
      #expect(empty?.message.contains("holds no certificate") == true)
    }
  }

  @Test func anExpiredCertificateIsUnhealthy() async throws {
    try await withLocalProcesses { processes in
      let directory = processes.directory
      try TestCertificate(name: "expired", expiry: 1_500_000_000).write(to: directory)
      let certificates = try load(directory)
      #expect(certificates.expiry == 1_500_000_000)
      #expect(
        await certificates.healthCheck()
          == .unhealthy("the certificate expired at 2017-07-14T02:40:00.000Z"))
    }
  }
}
