import Glibc

/// What the operating system answered.
struct FileError: Error, Hashable {
  let code: CInt

  var isMissing: Bool { code == ENOENT || code == ENOTDIR || code == ENAMETOOLONG }

  /// - Parameter attempt: what was tried, as in "cannot read a value".
  func storeError(_ operation: String, mayHaveRun: Bool = false) -> ObjectStoreError {
    let reason = String(cString: strerror(code))
    let (kind, advice): (ObjectStoreError.Kind, String) =
      switch code {
      case ENOSPC, EDQUOT, EFBIG: (.full, "make room")
      case EACCES, EPERM, EROFS: (.denied, "let this user read and write the directory")
      case EMFILE, ENFILE, ENOMEM: (.busy, "too many files are open at once")
      default: (.unavailable, "look at the disk")
      }
    return ObjectStoreError(
      kind, "\(operation): \(reason); \(advice)", mayHaveRun: mayHaveRun, cause: self)
  }

  /// Not of the operating system: what is in the file is not what was written.
  static let damaged = FileError(code: EBADMSG)

  func readError(of key: ObjectKey) -> ObjectStoreError {
    if self != .damaged { return storeError("cannot read a value") }
    // One line, whatever the key has.
    let name = key.text.debugDescription
    return ObjectStoreError(
      .corrupt, "the file of key \(name) is damaged: write it again or delete it")
  }
}

/// - Throws: ``FileError`` with `errno` when the call returns -1.
@discardableResult
func retryingInterrupts<Number: SignedInteger>(
  _ call: () -> Number
) throws(FileError) -> Number {
  while true {
    let result = call()
    if result != -1 { return result }
    let code = errno
    if code != EINTR { throw FileError(code: code) }
  }
}

/// Says what was tried when a call of the operating system fails.
///
/// - Parameter attempt: as in "cannot read a value".
func withStoreError<Value>(
  _ operation: String, mayHaveRun: Bool = false, _ call: () throws(FileError) -> Value
) throws(ObjectStoreError) -> Value {
  do throws(FileError) {
    return try call()
  } catch {
    throw error.storeError(operation, mayHaveRun: mayHaveRun)
  }
}
