import Glibc

/// Reads whole files that are known to be small, such as configuration files and credentials.
///
/// A UTF-8 byte order mark, as Windows editors write it, is not part of a file's contents. The final
/// line ends are not part of a secret.
package enum SmallFile {
  /// Why a file could not be read.
  package struct Failure: Error, CustomStringConvertible {
    /// A lowercase description, such as "no such file or directory".
    package let reason: String
    /// Whether the file does not exist.
    package let isMissing: Bool
    /// Whether the same version of the file may be readable later.
    package let isTemporary: Bool

    package init(reason: String, isMissing: Bool = false, isTemporary: Bool = false) {
      self.reason = reason
      self.isMissing = isMissing
      self.isTemporary = isTemporary
    }

    package var description: String { reason }
  }

  private static let diskGuard = DiskGuard()

  /// Returns the contents of a file.
  ///
  /// - Throws: If the file is larger than `limit` bytes or is UTF-16 text, or if its disk hangs.
  package static func read(_ path: String, limit: Int) throws(Failure) -> [UInt8] {
    let result = diskGuard.run(path) {
      Result { () throws(Failure) in try readAll(path, limit: limit) }
    }
    guard let result else { throw Failure(reason: "its disk does not respond", isTemporary: true) }
    return try contents(of: result.get())
  }

  /// Returns the bytes of a file without its byte order mark. Throws if that is the mark of UTF-16.
  package static func contents(of bytes: consuming [UInt8]) throws(Failure) -> [UInt8] {
    if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
      throw Failure(reason: "it is UTF-16 text; save it as UTF-8")
    }
    if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { bytes.removeFirst(3) }
    return bytes
  }

  private static func readAll(_ path: String, limit: Int) throws(Failure) -> [UInt8] {
    var bytes: [UInt8] = []
    try forEachChunk(of: path) { chunk in
      guard bytes.count + chunk.count <= limit else {
        throw Failure(reason: "it is larger than \(limit) bytes")
      }
      bytes.append(contentsOf: chunk)
    }
    return bytes
  }

  /// Reads a file piece by piece.
  ///
  /// - Throws: If the file cannot be read, or with the description of an error that `body` throws.
  private static func forEachChunk(
    of path: String, _ body: (ArraySlice<UInt8>) throws -> Void
  ) throws(Failure) {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw failure(errno) }
    defer { close(descriptor) }
    var chunk = [UInt8](repeating: 0, count: 4096)
    while true {
      let count = Glibc.read(descriptor, &chunk, chunk.count)
      if count < 0 {
        if errno == EINTR { continue }
        throw failure(errno)
      }
      if count == 0 { return }
      do { try body(chunk[..<count]) } catch { throw Failure(reason: "\(error)") }
    }
  }

  /// Returns the text of a file. Throws if it is larger than 1 MiB, or not UTF-8.
  package static func text(_ path: String) throws(Failure) -> String {
    try text(of: try read(path, limit: 1 << 20))
  }

  /// Returns the contents of a file as a secret, without their final line ends.
  ///
  /// - Throws: If the secret is empty or not UTF-8.
  package static func secret(of contents: [UInt8]) throws(Failure) -> String {
    let last = contents.lastIndex { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
    guard let last else { throw Failure(reason: "it is empty") }
    return try text(of: Array(contents[...last]))
  }

  private static func text(of contents: [UInt8]) throws(Failure) -> String {
    guard let text = String(validating: contents, as: UTF8.self) else {
      throw Failure(reason: "it is not UTF-8 text")
    }
    return text
  }

  private static func failure(_ code: Int32) -> Failure {
    Failure(reason: SystemError.text(code), isMissing: code == ENOENT || code == ENOTDIR)
  }
}
