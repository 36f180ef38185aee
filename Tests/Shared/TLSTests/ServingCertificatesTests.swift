import Core
import Glibc
import HTTPClient
import LocalServers
import Logging
import Metrics
import NIOCore
import NIOHTTP1
import NIOSSL
import ServiceKit
import TLS
import TestSupport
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
    _ server: MonitorServer, trusting authority: TestCertificates,
    as client: TestCertificates? = nil
  ) async throws -> String {
    try await withUpstream(server.address.port ?? 0, tls: true, host: "localhost") {
      $0.caCertificates = Array(authority.authority.utf8)
      $0.identity = (client?.pair).map { pair in
        HTTPClientIdentity(certificates: Array(pair.certificate.utf8), key: Array(pair.key.utf8))
      }
    } _: { upstream in
      let response = try await upstream.send(HTTPUpstreamRequest(.GET, "/"))
      return String(buffer: try await response.collect(upTo: 1024))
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
    try await withTemporaryDirectory { directory in
      // The layout of a mounted Secret: tls.crt -> ..data/tls.crt, ..data -> a directory.
      let old = try TestCertificates(directory: directory + "/..1", expiry: 4_000_000_000)
      let new = try TestCertificates(directory: directory + "/..2", expiry: 4_000_000_060)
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
    try await withTemporaryDirectory { directory in
      let old = try TestCertificates(directory: directory)
      let new = try TestCertificates(directory: directory + "/new")
      let certificates = try load(directory)
      let server = try server(try certificates.handlerFactory(server: "test"))
      try await withTaskScope { scope in
        scope.run { try? await server.run() }
        scope.run { try? await certificates.run() }
        try writeFile(new.pair.key, to: directory + "/tls.key")
        let first = try await logLine(0)
        #expect(first.contains("does not belong to"))
        let oldResponse = try await get(server, trusting: old)
        #expect(oldResponse == "secure\n")
        #expect(await certificates.healthCheck() == .healthy)
        try writeFile(new.pair.certificate, to: directory + "/tls.crt")
        let second = try await logLine(1)
        #expect(second.contains("Certificate reloaded"))
        let newResponse = try await get(server, trusting: new)
        #expect(newResponse == "secure\n")
      }
      #expect(!exposes("certificate_reload_failures_total 0"))
    }
  }

  @Test func readsFilesOnlyWhenTheyHaveChanged() async throws {
    try await withTemporaryDirectory { directory in
      let files = try TestCertificates(directory: directory)
      let certificates = try load(directory)
      certificates.reloadIfChanged()
      #expect(exposes("certificate_reloads_total 0"))
      try files.writePair()
      certificates.reloadIfChanged()
      #expect(exposes("certificate_reloads_total 1"))
    }
  }

  @Test func mutualTLSRequiresACertificateFromTheCA() async throws {
    try await withTemporaryDirectory { directory in
      let serving = try TestCertificates(directory: directory)
      let client = try TestCertificates(directory: directory + "/client")
      let certificates = try load(directory)
      let server = try server(
        try certificates.handlerFactory(server: "test", clientCAFile: client.authorityPath))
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
    try await withTemporaryDirectory { directory in
      let files = try TestCertificates(directory: directory)
      try writeFile("nonsense", to: directory + "/tls.crt")
      let nonsense = #expect(throws: FatalError.self) { try load(directory) }
      #expect(nonsense?.message.contains("are not a certificate chain and") == true)
      try writeFile(files.issue(commonName: "other").certificate, to: directory + "/tls.crt")
      let mismatch = #expect(throws: FatalError.self) { try load(directory) }
      #expect(mismatch?.message.contains("does not belong to the certificate") == true)
      try files.writePair()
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
    try await withTemporaryDirectory { directory in
      _ = try TestCertificates(directory: directory, expiry: 1_500_000_000)
      let certificates = try load(directory)
      #expect(certificates.expiry == 1_500_000_000)
      #expect(
        await certificates.healthCheck()
          == .unhealthy("the certificate expired at 2017-07-14T02:40:00.000Z"))
    }
  }
}
