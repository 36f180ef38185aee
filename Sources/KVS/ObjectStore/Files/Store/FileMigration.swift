/// One pass over a file store that rewrites the files of format 1, and then records the directory's
/// ``StoreFormat``. Blocks the thread.
struct FileMigration {
  let files: BlockingFileStore
  let cancellation: CancellationFlag

  /// Does nothing if the directory has the current format.
  func run() throws(ObjectStoreError) -> ValueFileWalk.Outcome {
    if try StoreFormat.isCurrent(files.directory.path) { return ValueFileWalk.Outcome() }
    var walk = ValueFileWalk(files, cancellation) { (file) throws(ObjectStoreError) in
      try migrate(file)
    }
    let outcome = try walk.run()
    // A file of format 1 stays readable, so only a failure that can pass is worth another scan.
    guard !outcome.hasTemporaryFailure, try !StoreFormat.isCurrent(files.directory.path) else {
      return outcome
    }
    // If the disk is full, the next pass tries again.
    try? StoreFormat.markCurrent(files.directory)
    return outcome
  }

  /// Replaces a file of format 1 with one that has the same content and metadata. Returns whether it did.
  private func migrate(_ file: ValueFile) throws(ObjectStoreError) -> Bool {
    if file.hasChecksums { return false }
    if file.info.isExpired(at: files.clock.objectTime) {
      _ = try files.removeExpired(file.key)
      return false
    }
    let header = ValueHeader(key: file.key, info: file.info)
    let size = file.info.size
    let write = FileWrite(in: files, headerLength: header.length, length: size)
    defer { write.discardBlocking() }
    for start in stride(from: 0, to: size, by: FileContent.chunkSize) {
      try cancellation.check()
      let range = start..<min(size, start + FileContent.chunkSize)
      guard let chunk = try file.read(range, endingAt: size, known: nil, blocking: true) else {
        throw FileError.corrupt.readError(of: file.key)
      }
      try write.append(chunk.bytes)
    }
    let copy = try write.finish(header)
    do throws(ObjectStoreError) {
      if try files.publish(copy, as: file.key, if: .isVersion(file.info), cancellation) {
        return true
      }
    } catch {
      // A client has changed the value meanwhile.
      if error.kind == .conditionFailed { return false }
      throw error
    }
    throw ObjectStoreError(.busy, "another process has locked a key that is to be migrated")
  }
}
