import Core
import Glibc
import NIOCore

/// The version of a ``StoreDirectory``, which its file `format` holds as a decimal number.
///
/// A directory without that file may have values of format 1, so it gets the file only after a sweep
/// has migrated them. Each value's file also has a version of its own.
enum StoreFormat {
  private static let current = 2
  private static let fileName = "format"

  /// Throws `format` if a newer release has used the directory. Blocks.
  static func check(_ path: String) throws(ObjectStoreError) {
    if let version = version(of: path), version > current {
      throw .newerFormat("\(version)", of: "the directory")
    }
  }

  static func isCurrent(_ directory: StoreDirectory) -> Bool {
    version(of: directory.path) ?? 0 >= current
  }

  static func markCurrent(_ directory: StoreDirectory) throws(ObjectStoreError) {
    let file = try TemporaryFile(in: directory)
    defer { file.discard() }
    try file.write(ByteBuffer(string: "\(current)\n"), at: 0)
    try file.sync()
    try withStoreError("cannot write the directory's format") { () throws(FileError) in
      _ = try retryingInterrupts {
        renameat(file.directory.rawValue, file.name, directory.root.rawValue, fileName)
      }
    }
  }

  private static func version(of path: String) -> Int? {
    guard let file = try? Descriptor("\(path)/\(fileName)", O_RDONLY),
      let bytes = try? FileReader(file).read(at: 0, count: 16, blocking: true)
    else { return nil }
    return Int(String(buffer: bytes).filter { !$0.isWhitespace })
  }
}
