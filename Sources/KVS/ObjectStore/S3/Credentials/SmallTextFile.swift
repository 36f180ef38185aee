import Glibc

/// Reads AWS configuration and token files of up to 1 MiB.
enum SmallTextFile {
  private static let limit = 1 << 20

  /// Returns the content of a UTF-8 file, or nil if the file does not exist. Blocks.
  static func read(_ path: String) throws(AWSCredentialError) -> String? {
    var bytes: [UInt8] = []
    do throws(FileError) {
      let file = try Descriptor(path, O_RDONLY)
      var buffer = [UInt8](repeating: 0, count: 16 << 10)
      while true {
        let count = try retryingInterrupts { Glibc.read(file.rawValue, &buffer, buffer.count) }
        if count == 0 { break }
        bytes += buffer[..<count]
        if bytes.count > limit { throw FileError(code: EFBIG) }
      }
      withExtendedLifetime(file) {}
    } catch {
      if error.code == ENOENT || error.code == ENOTDIR { return nil }
      throw AWSCredentialError("cannot read \(path): \(String(cString: strerror(error.code)))")
    }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw AWSCredentialError("\(path) is not UTF-8")
    }
    return text
  }
}
