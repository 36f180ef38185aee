import Core
import Glibc
import NIOCore

/// The version of a ``StoreDirectory``, which its file `format` holds as a decimal number.
///
/// A directory without that file may have values of format 1, so it gets the file only after a
/// ``FileMigration``. Each value's file also has a version of its own.
enum StoreFormat {
  private static let current = 2
  private static let fileName = "format"

  /// Returns false if the directory has an earlier format, or does not exist. Blocks.
  ///
  /// - Throws: `format` if a newer release has used the directory, or why its version cannot be read.
  static func isCurrent(_ path: String) throws(ObjectStoreError) -> Bool {
    guard let version = try version(of: path) else { return false }
    guard version <= current else { throw .newerFormat("\(version)", of: "the directory") }
    return version == current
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

  private static func version(of path: String) throws(ObjectStoreError) -> Int? {
    let name = "\(path)/\(fileName)"
    let bytes: ByteBuffer?
    do throws(FileError) {
      bytes = try FileReader(Descriptor(name, O_RDONLY | O_NONBLOCK)).read(
        at: 0, count: 16, blocking: true)
    } catch {
      if error.isMissing { return nil }
      throw error.storeError("cannot read \(name)")
    }
    let text = bytes.flatMap { try? SmallFile.contents(of: Array($0.readableBytesView)) } ?? []
    guard let version = Int(String(decoding: text, as: UTF8.self).filter { !$0.isWhitespace })
    else {
      throw ObjectStoreError(.format, "the directory's format is not a number: restore \(name)")
    }
    return version
  }
}
