import Core
import ServiceKit

/// Reads the bearer token with which exporter-merger authenticates to an exporter.
enum BearerToken {
  private static let maximumBytes = 64 * 1024

  /// Returns the `Authorization` header for the token that is in the file now.
  ///
  /// - Throws: A failure that names the file and never its contents.
  static func authorization(fromFile path: String) throws(ScrapeFailure) -> String {
    let token: String
    do throws(SmallFile.Failure) {
      token = try SmallFile.secret(of: SmallFile.read(path, limit: maximumBytes))
    } catch {
      throw ScrapeFailure(.file, "the bearer token file \(path) cannot be read: \(error.reason)")
    }
    // The HTTP client sends headers unchecked, so other bytes could inject a header.
    guard token.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
      throw ScrapeFailure(
        .file, "the bearer token file \(path) must contain one token of visible ASCII characters")
    }
    return "Bearer " + token
  }
}
