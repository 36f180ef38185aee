import Glibc

/// Iterates over the names in a directory with `readdir(3)`, in no particular order.
final class DirectoryStream {
  private let stream: OpaquePointer

  init(_ parent: Descriptor, _ path: String) throws(FileError) {
    let fileDescriptor = try retryingInterrupts {
      openat(parent.rawValue, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    }
    guard let stream = fdopendir(fileDescriptor) else {
      let error = FileError(code: errno)
      close(fileDescriptor)
      throw error
    }
    self.stream = stream
  }

  deinit { closedir(stream) }

  /// Returns the next name other than `.` and `..`, or nil at the end. The bytes are valid only
  /// until the next call.
  func next() throws(FileError) -> UnsafeRawBufferPointer? {
    while true {
      errno = 0
      guard let entry = readdir(stream) else {
        if errno != 0 { throw FileError(code: errno) }
        return nil
      }
      // Do not copy `d_name`: the entry may be shorter than its declared type.
      let start = UnsafeRawPointer(entry) + nameOffset
      let name = UnsafeRawBufferPointer(
        start: start, count: strlen(start.assumingMemoryBound(to: CChar.self)))
      if !name.elementsEqual([dot]) && !name.elementsEqual([dot, dot]) { return name }
    }
  }

  func all() throws(FileError) -> [String] {
    var names: [String] = []
    while let name = try next() { names.append(String(decoding: name, as: UTF8.self)) }
    return names
  }

  /// Opens a directory of values. Returns nil if it is missing.
  ///
  /// - Parameter path: Empty for `parent` itself.
  static func open(_ path: String, in parent: Descriptor) throws(ObjectStoreError)
    -> DirectoryStream?
  {
    do throws(FileError) {
      return try DirectoryStream(parent, path.isEmpty ? "." : path)
    } catch {
      guard error.isMissing else { throw error.storeError("cannot list a directory") }
      guard let obstacle = PathObstacle(at: path, isDirectory: true, in: parent) else { return nil }
      throw ObjectStoreError(.corrupt, "cannot list a directory: \(obstacle)")
    }
  }

  /// Like ``next()``, with an error of the store.
  func nextName() throws(ObjectStoreError) -> UnsafeRawBufferPointer? {
    try withStoreError("cannot list a directory") { () throws(FileError) in try next() }
  }

  /// Calls `body` with each name. A missing directory counts as empty.
  static func forEach(
    in parent: Descriptor, _ path: String,
    _ body: (UnsafeRawBufferPointer) throws(ObjectStoreError) -> Void
  ) throws(ObjectStoreError) {
    guard let names = try open(path, in: parent) else { return }
    while let name = try names.nextName() { try body(name) }
  }
}

private let nameOffset = MemoryLayout<dirent>.offset(of: \.d_name) ?? 19
private let dot = UInt8(ascii: ".")
