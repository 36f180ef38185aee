/// One pass over a file store that removes expired values. Blocks the thread.
struct FileSweep {
  let files: BlockingFileStore
  let cancellation: CancellationFlag

  func run() throws(ObjectStoreError) -> ValueFileWalk.Outcome {
    var walk = ValueFileWalk(files, cancellation) { (file) throws(ObjectStoreError) in
      guard file.info.isExpired(at: files.clock.objectTime) else { return false }
      return try files.removeExpired(file.key)
    }
    return try walk.run()
  }
}
