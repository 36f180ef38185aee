import Core
import HTTPClient
import ServiceKit

/// The PEM files for TLS connections to one source. They are read for each scrape, so they can
/// rotate.
struct SourceTLS: Hashable, Sendable {
  private static let maximumBytes = 1 << 20

  /// The CAs to trust instead of the system's.
  var caFile: String?
  /// The client certificate, followed by its intermediates.
  var certificateFile: String?
  var keyFile: String?

  /// Reads the client certificate and its key. Returns nil if the source has none.
  func identity() throws(ScrapeFailure) -> HTTPClientIdentity? {
    guard let certificateFile, let keyFile else { return nil }
    let certificates = try Self.read(certificateFile)
    let key = try Self.read(keyFile)
    return HTTPClientIdentity(certificates: certificates, key: key)
  }

  /// Throws unless the CA file can be read now. The TLS library would wait for a disk that hangs.
  func checkAuthorities() throws(ScrapeFailure) { if let caFile { _ = try Self.read(caFile) } }

  /// Describes an error from loading the files. It names the files and never their contents.
  func failure(_ error: HTTPUpstreamError) -> ScrapeFailure {
    guard let certificateFile, let keyFile else { return ScrapeFailure(.file, error.message) }
    return ScrapeFailure(
      .file,
      "\(error.message) (the client certificate \(certificateFile) and its unencrypted key "
        + "\(keyFile) must be PEM files that belong together)")
  }

  private static func read(_ path: String) throws(ScrapeFailure) -> [UInt8] {
    do throws(SmallFile.Failure) {
      return try SmallFile.read(path, limit: maximumBytes)
    } catch {
      throw ScrapeFailure(.file, "the TLS file \(path) cannot be read: \(error.reason)")
    }
  }
}
