import Core
import FoundationEssentials
import Glibc
import ServiceKit

/// A file that this process alone may write, for as long as the object exists. All calls block.
final class LockedFile: Sendable {
  /// Another process has the file.
  struct InUse: Error {}

  private let descriptor: Int32

  /// Opens or creates a file that only its owner can read.
  ///
  /// - Throws: ``InUse``, or `FatalError` with the system's reason.
  init(_ path: String) throws {
    descriptor = try Self.lock(path)
  }

  deinit { close(descriptor) }

  /// Whether `path` still names this file.
  func isAt(_ path: String) -> Bool { Self.isFile(descriptor, at: path) }

  func read() throws -> [UInt8] {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 1 << 16)
    while true {
      let count = pread(descriptor, &chunk, chunk.count, bytes.count)
      if count == 0 { return bytes }
      if count > 0 { bytes += chunk[..<count] } else if errno != EINTR { throw Self.failure }
    }
  }

  func truncate() throws {
    guard ftruncate(descriptor, 0) == 0 else { throw Self.failure }
  }

  func append(_ bytes: [UInt8]) throws {
    guard StandardStream.write(String(decoding: bytes, as: UTF8.self), to: descriptor) else {
      throw Self.failure
    }
  }

  /// Returns once the contents are on the disk.
  func synchronize() throws {
    guard fdatasync(descriptor) == 0 else { throw Self.failure }
  }

  /// Whether a process has the file at `path`.
  static func isInUse(_ path: String) -> Bool {
    let descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    return flock(descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK
  }

  /// Renames a file atomically. A lock stays with its file.
  static func move(_ source: String, to target: String) throws {
    guard rename(source, target) == 0 else { throw failure }
    let directory = open(
      URL(filePath: target).deletingLastPathComponent().path, O_RDONLY | O_CLOEXEC)
    // Some file systems cannot synchronize a directory.
    fsync(directory)
    close(directory)
  }

  private static var failure: FatalError { FatalError(SystemError.text(errno)) }

  private static func lock(_ path: String) throws -> Int32 {
    let descriptor = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw failure }
    do {
      var status = stat()
      guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
        throw FatalError("it is not a regular file")
      }
      guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
        if errno == EWOULDBLOCK { throw InUse() }
        throw failure
      }
      // The holder has replaced the file since it was opened here, and has the new one.
      guard isFile(descriptor, at: path) else { throw InUse() }
      return descriptor
    } catch {
      close(descriptor)
      throw error
    }
  }

  private static func isFile(_ descriptor: Int32, at path: String) -> Bool {
    var opened = stat()
    var named = stat()
    return fstat(descriptor, &opened) == 0 && stat(path, &named) == 0
      && (opened.st_dev, opened.st_ino) == (named.st_dev, named.st_ino)
  }
}
