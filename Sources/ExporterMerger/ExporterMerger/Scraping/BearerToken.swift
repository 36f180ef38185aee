import Core
import ServiceKit

/// Reads the bearer token with which exporter-merger authenticates to an exporter.
enum BearerToken {
  private static let maximumBytes = 64 * 1024

  /// Returns the `Authorization` header for the token that is in the file now.
  ///
  /// Whitespace around the token is ignored.
  ///
  /// - Throws: A failure that names the file and never its contents.
  static func authorization(fromFile path: String) throws(ScrapeFailure) -> String {
    var token: ArraySlice<UInt8>
    do throws(SmallFile.Failure) {
      token = try SmallFile.read(path, limit: maximumBytes)[...]
    } catch {
      throw ScrapeFailure(.file, "the bearer token file \(path) cannot be read: \(error.reason)")
    }
    while let byte = token.first, byte <= 0x20 { token.removeFirst() }
    while let byte = token.last, byte <= 0x20 { token.removeLast() }
    // The HTTP client sends headers unchecked, so other bytes could inject a header.
    guard !token.isEmpty, token.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
      throw ScrapeFailure(
        .file, "the bearer token file \(path) must contain one token of visible ASCII characters")
    }
    return "Bearer " + String(decoding: token, as: UTF8.self)
  }
}
