import Glibc
import ServiceKit

/// Reads configuration and token files of up to 1 MiB.
package enum SmallTextFile {
  /// Returns the content of a UTF-8 file, or nil if the file does not exist. Blocks.
  package static func read(_ path: String) throws(CredentialError) -> String? {
    if access(path, F_OK) != 0, errno == ENOENT || errno == ENOTDIR { return nil }
    let bytes: [UInt8]
    do {
      bytes = try SmallFile.read(path, limit: 1 << 20)
    } catch {
      throw CredentialError("cannot read \(path): \(error)")
    }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw CredentialError("\(path) is not UTF-8")
    }
    return text
  }
}
