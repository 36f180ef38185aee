import Core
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
///
/// Without a directory, the owner provides each pair with ``use(chain:key:trustBundle:)``.
package final class ServingCertificates: Service, CustomStringConvertible {
  private struct State {
    /// The versions of the files at the last attempt, successful or not.
    var watched = WatchedFiles()
    var pair: NIOSSLContextConfigurationOverride?
    var lastFailure: String?
    /// Seconds since 1970.
    var expiry = 0
    var chain: String?
    var trustBundle: String?
  }

  private static let metricHelp = [
    "certificate_expiry_timestamp_seconds":
      "When the certificate in use expires, in seconds since 1970.",
    "certificate_reloads_total": "Certificates reloaded after a change.",
    "certificate_reload_failures_total": "Certificate reloads that failed.",
  ]

  /// `nil` if the owner provides the certificates.
  private let files: CertificateFiles?
  private let interval: Duration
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
  package convenience init(
    directory: String, interval: Duration = .seconds(2),
    metrics: PrometheusRegistry, logger: Logger
  ) throws(FatalError) {
    let files = CertificateFiles(directory: directory)
    var logger = logger
    logger[metadataKey: "directory"] = "\(directory)"
    self.init(files: files, interval: interval, metrics: metrics, logger: logger)
    try load(files)
  }

  /// Starts without a certificate. Handshakes and ``healthCheck`` fail until
  /// ``use(chain:key:trustBundle:)`` provides one.
  package convenience init(metrics: PrometheusRegistry, logger: Logger) {
    self.init(files: nil, interval: .seconds(60), metrics: metrics, logger: logger)
  }

  private init(
    files: CertificateFiles?, interval: Duration, metrics: PrometheusRegistry, logger: Logger
  ) {
    self.files = files
    self.interval = interval
    self.logger = logger
    for (name, help) in Self.metricHelp { metrics.describe(name, help: help) }
    expiryGauge = Gauge(label: "certificate_expiry_timestamp_seconds", factory: metrics)
    reloads = Counter(label: "certificate_reloads_total", factory: metrics)
    failures = Counter(label: "certificate_reload_failures_total", factory: metrics)
  }

  package var description: String { "certificates" }

  /// When the certificate in use expires, in seconds since 1970.
  package var expiry: Int { state.withLock { $0.expiry } }

  /// The certificates in use, in PEM form.
  package var chain: String? { state.withLock { $0.chain } }

  /// The CAs that clients should trust, in PEM form. In a directory, this is the optional `ca.crt`.
  package var trustBundle: String? { state.withLock { $0.trustBundle } }

  /// Unhealthy until there is a certificate, and once it has expired.
  package var healthCheck: HealthCheck {
    HealthCheck("certificates") { [self] in
      let state = state.withLock { $0 }
      guard state.pair != nil else { return .unhealthy(state.lastFailure ?? "not loaded yet") }
      let expiry = state.expiry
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
    // Unlike `makeServerConfiguration`, this needs no certificate yet.
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.certificateVerification = .none
    configuration.sslContextCallback = { [self] _, promise in
      promise.succeed(state.withLock { $0.pair } ?? .noChanges)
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
    var configuration = try serverConfiguration(clientCAFile: clientCAFile)
    // This timer keeps a closed connection's memory. HTTP servers flush before they close.
    configuration.shutdownTimeout = .milliseconds(250)
    let context = try Self.makeContext(configuration, server: server)
    return { NIOSSLServerHandler(context: context) }
  }

  /// Creates the context for a server's configuration. `server` names it in the error message.
  package static func makeContext(
    _ configuration: TLSConfiguration, server: String
  ) throws(FatalError) -> NIOSSLContext {
    do {
      return try NIOSSLContext(configuration: configuration)
    } catch {
      throw FatalError(
        "the \(server) server cannot use its TLS configuration: \(error)", code: .certificates)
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
    let (watched, succeeded) = state.withLock { ($0.watched, $0.lastFailure == nil) }
    guard let files, !succeeded || watched.hasChanged else { return }
    do {
      try load(files)
      setFailure(nil)
    } catch {
      setFailure(error.message)
    }
  }

  /// Serves a certificate chain and its key to new connections. All arguments are in PEM form.
  ///
  /// - Throws: If the pair is unusable. The previous one then stays in use.
  package func use(chain: String, key: String, trustBundle: String?) throws {
    // The reloader only parses and verifies the pair: this class decides when to reload.
    let pair = try TimedCertificateReloader.makeReloaderValidatingSources(
      refreshInterval: interval,
      certificateSource: .init(location: .memory { Array(chain.utf8) }, format: .pem),
      privateKeySource: .init(location: .memory { Array(key.utf8) }, format: .pem)
    ).sslContextConfigurationOverride
    guard case .certificate(let leaf)? = pair.certificateChain?.first else { return }
    let isReload = state.withLock { state in
      defer { state.pair = pair }
      state.expiry = leaf.notValidAfter
      state.chain = chain
      state.trustBundle = trustBundle
      return state.pair != nil
    }
    expiryGauge.record(leaf.notValidAfter)
    guard isReload else { return }
    reloads.increment()
    logger.notice(
      "Certificate reloaded",
      metadata: ["expires": "\(RFC3339Timestamp.text(seconds: expiry, milliseconds: 0))"])
  }

  /// Records why an attempt to get a certificate failed, or `nil` if it succeeded.
  ///
  /// Every failure is counted. A message that repeats is logged only once.
  package func setFailure(_ message: String?) {
    let (isNew, hasPair) = state.withLock { state in
      defer { state.lastFailure = message }
      return (state.lastFailure != message, state.pair != nil)
    }
    guard let message else { return }
    failures.increment()
    guard isNew else { return }
    logger.warning(
      hasPair ? "Certificate not reloaded, the last good one stays in use" : "No certificate yet",
      metadata: ["error": "\(message)"])
  }

  private func load(_ files: CertificateFiles) throws(FatalError) {
    let watched = WatchedFiles([files.certificate, files.key, files.authorities])
    state.withLock { $0.watched = watched }
    let chain = String(decoding: try CertificateFiles.read(files.certificate), as: UTF8.self)
    let key = String(decoding: try CertificateFiles.read(files.key), as: UTF8.self)
    do {
      try use(chain: chain, key: key, trustBundle: files.readTrustBundle())
    } catch {
      throw failure(error, in: files)
    }
  }

  private func failure(_ error: any Error, in files: CertificateFiles) -> FatalError {
    if (error as? TimedCertificateReloader.Error) == .publicKeyMismatch {
      return FatalError(
        "the key in \(files.key) does not belong to the certificate in \(files.certificate): "
          + "provide a matching pair",
        code: .certificates)
    }
    return FatalError(
      "\(files.certificate) and \(files.key) are not a certificate chain and an unencrypted "
        + "private key in PEM form",
      code: .certificates)
  }
}
