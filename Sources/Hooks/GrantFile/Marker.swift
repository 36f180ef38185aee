import Glibc

/// A short text that any user can write. It is the target of a symbolic link, so it appears atomically.
struct Marker {
  let directory: String
  let name: String

  var path: String { "\(directory)/\(name)" }

  /// Nil unless it has been written.
  var text: String? {
    var bytes = [UInt8](repeating: 0, count: 64)
    let count = readlink(path, &bytes, bytes.count)
    return count > 0 ? String(decoding: bytes[..<count], as: UTF8.self) : nil
  }

  /// Writes the text unless there is one. Afterwards, it outlasts a power failure if its volume does.
  func write(_ text: String) throws(GrantFileError) {
    guard symlink(text, path) == 0 || errno == EEXIST else { throw GrantFileError("create", path) }
    let descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    defer { close(descriptor) }
    // Some file systems cannot synchronize a directory.
    guard fsync(descriptor) == 0 || errno == EINVAL else { throw GrantFileError("save", path) }
  }

  /// Writes the text in place of any other.
  func replace(with text: String) throws(GrantFileError) {
    if self.text == text { return }
    let temporary = path + ".new"
    unlink(temporary)
    guard symlink(text, temporary) == 0, rename(temporary, path) == 0 else {
      throw GrantFileError("write", path)
    }
  }
}
