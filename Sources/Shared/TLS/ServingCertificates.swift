import CoreMetrics
import Glibc
package import Logging
import NIOCertificateReloading
import NIOCore
package import NIOSSL
package import ServiceKit
import ServiceLifecycle
import Synchronization

/// A server certificate that is reloaded when `tls.crt` and `tls.key` in a directory change.
///
/// ``run()`` polls the files with `stat(2)`, which also detects Kubernetes' swap of `..data`. New
/// connections use the new pair, and open connections continue. If a new pair is unusable, the last
/// good one stays in use, a warning is logged and `certificate_reload_failures_total` increases.
package final class ServingCertificates: Service, CustomStringConvertible {
  private struct State {
    /// The version of the files at the last attempt, successful or not.
    var fingerprint: [FileStamp]?
    var lastLoadSucceeded = true
    var lastFailure: String?
    /// Seconds since 1970.
    var expiry = 0
    var trustBundle: String?
  }

  private static let metricHelp = [
    "certificate_expiry_timestamp_seconds":
      "When the certificate in use expires, in seconds since 1970.",
    "certificate_reloads_total": "Certificates reloaded from changed files.",
    "certificate_reload_failures_total": "Certificate reloads that failed.",
  ]

  private let files: CertificateFiles
  private let interval: Duration
  private let reloader: TimedCertificateReloader
  private let state = Mutex(State())
  private let expiryGauge: Gauge
  private let reloads: Counter
  private let failures: Counter
  private let logger: Logger

  /// Loads the certificate and key.
  ///
  /// - Parameters:
  ///   - directory: Contains `tls.crt` and `tls.key`.
  ///   - interval: How often the files are checked.
  ///   - metrics: Receives the `certificate_*` metrics.
  ///   - logger: Receives reloads and failures.
  package init(
    directory: String, interval: Duration = .seconds(2),
    metrics: PrometheusRegistry, logger: Logger
  ) throws(FatalError) {
    let files = CertificateFiles(directory: directory)
    self.files = files
    self.interval = interval
    self.logger = logger
    for (name, help) in Self.metricHelp { metrics.describe(name, help: help) }
    expiryGauge = Gauge(label: "certificate_expiry_timestamp_seconds", factory: metrics)
    reloads = Counter(label: "certificate_reloads_total", factory: metrics)
    failures = Counter(label: "certificate_reload_failures_total", factory: metrics)
    // The interval of the reloader itself is not used: this service decides when to reload.
    reloader = TimedCertificateReloader(
      refreshInterval: interval,
      certificateSource: .init(
        location: .memory { try CertificateFiles.read(files.certificate) }, format: .pem),
      privateKeySource: .init(
        location: .memory { try CertificateFiles.read(files.key) }, format: .pem))
    try load()
  }

  package var description: String { "certificates" }

  /// When the certificate in use expires, in seconds since 1970.
  package var expiry: Int { state.withLock { $0.expiry } }

  /// The CAs that clients should trust, in PEM form. `nil` if the directory has no `ca.crt`.
  package var trustBundle: String? { state.withLock { $0.trustBundle } }

  /// Unhealthy once the certificate in use has expired.
  package var healthCheck: HealthCheck {
    HealthCheck("certificates") { [self] in
      let expiry = expiry
      guard expiry <= time(nil) else { return .healthy }
      return .unhealthy(
        "the certificate expired at \(RFC3339Timestamp.text(seconds: expiry, milliseconds: 0))")
    }
  }

  /// Returns a server configuration for TLS 1.2 or later. Each handshake uses the newest pair.
  ///
  /// - Parameters:
  ///   - clientCAFile: If set, clients must present a certificate that one of its CAs has signed.
  ///   - applicationProtocols: The ALPN protocols, in order of preference.
  package func serverConfiguration(
    clientCAFile: String? = nil, applicationProtocols: [String] = ["http/1.1"]
  ) throws(FatalError) -> TLSConfiguration {
    var configuration: TLSConfiguration
    do {
      configuration = try .makeServerConfiguration(certificateReloader: reloader)
    } catch {
      throw FatalError(
        "no certificate has been loaded from \(files.directory)", code: .certificates, cause: error)
    }
    configuration.minimumTLSVersion = .tlsv12
    configuration.applicationProtocols = applicationProtocols
    if let clientCAFile {
      let authorities = try CertificateFiles.caCertificates(inFile: clientCAFile)
      configuration.trustRoots = .certificates(authorities)
      configuration.certificateVerification = .noHostnameVerification
    }
    return configuration
  }

  /// Returns a factory of TLS handlers for a `MonitorServer`, with the newest certificate.
  ///
  /// - Parameters:
  ///   - server: The name of the server, for the error message.
  ///   - clientCAFile: If set, clients must present a certificate that one of its CAs has signed.
  package func handlerFactory(
    server: String, clientCAFile: String? = nil
  ) throws(FatalError) -> MonitorServer.TLSHandlerFactory {
    let configuration = try serverConfiguration(clientCAFile: clientCAFile)
    do {
      let context = try NIOSSLContext(configuration: configuration)
      return { NIOSSLServerHandler(context: context) }
    } catch {
      throw FatalError(
        "the \(server) server cannot use its TLS configuration: \(error)", code: .certificates,
        cause: error)
    }
  }

  /// Watches the files until graceful shutdown or cancellation.
  package func run() async throws {
    try? await cancelWhenGracefulShutdown { [self] in
      while true {
        try await Task.sleep(for: interval)
        reloadIfChanged()
      }
    }
  }

  /// Loads the files if they have changed since the last attempt, or if that failed.
  package func reloadIfChanged() {
    let (previous, succeeded) = state.withLock { ($0.fingerprint, $0.lastLoadSucceeded) }
    guard !succeeded || files.fingerprint != previous else { return }
    do {
      try load()
      reloads.increment()
      logger.notice(
        "Certificate reloaded",
        metadata: [
          "directory": "\(files.directory)",
          "expires": "\(RFC3339Timestamp.text(seconds: expiry, milliseconds: 0))",
        ])
    } catch {
      failures.increment()
      let isNew = state.withLock { state in
        defer { state.lastFailure = error.message }
        return state.lastFailure != error.message
      }
      if isNew {
        logger.warning(
          "Certificate not reloaded, the last good one stays in use",
          metadata: ["directory": "\(files.directory)", "error": "\(error.message)"])
      }
    }
  }

  private func load() throws(FatalError) {
    // Taken before reading, so that a concurrent change is detected next time.
    let fingerprint = files.fingerprint
    state.withLock { state in
      state.fingerprint = fingerprint
      state.lastLoadSucceeded = false
    }
    do {
      try reloader.reload()
    } catch let error as FatalError {
      throw error
    } catch {
      throw failure(error)
    }
    let chain = reloader.sslContextConfigurationOverride.certificateChain
    guard case .certificate(let leaf)? = chain?.first else { return }
    let trustBundle = files.readTrustBundle()
    state.withLock { state in
      state.trustBundle = trustBundle
      state.lastLoadSucceeded = true
      state.lastFailure = nil
      state.expiry = leaf.notValidAfter
    }
    expiryGauge.record(leaf.notValidAfter)
  }

  private func failure(_ error: any Error) -> FatalError {
    if (error as? TimedCertificateReloader.Error) == .publicKeyMismatch {
      return FatalError(
        "the key in \(files.key) does not belong to the certificate in \(files.certificate): "
          + "provide a matching pair",
        code: .certificates, cause: error)
    }
    return FatalError(
      "\(files.certificate) and \(files.key) are not a certificate chain and an unencrypted "
        + "private key in PEM form",
      code: .certificates, cause: error)
  }
}
