import Glibc

/// A failed system call, identified by its `errno`.
struct FileError: Error, Hashable {
  let code: CInt

  var isMissing: Bool { code == ENOENT || code == ENOTDIR || code == ENAMETOOLONG }

  var isDenied: Bool { code == EACCES || code == EPERM }

  var isOutOfSpace: Bool { code == ENOSPC || code == EDQUOT }

  /// Converts the error. `operation` starts the message, as in "cannot read a value".
  func storeError(_ operation: String, mayHaveRun: Bool = false) -> ObjectStoreError {
    let reason = String(cString: strerror(code))
    let (kind, advice): (ObjectStoreError.Kind, String) =
      switch code {
      case ENOSPC, EDQUOT, EFBIG: (.full, "free some disk space")
      case EACCES, EPERM, EROFS: (.denied, "let this user read and write the directory")
      case EMFILE, ENFILE, ENOMEM: (.busy, "too many files are open at once")
      case ESTALE: (.unavailable, "if the directory was replaced, restart http-kvs")
      default: (.unavailable, "check the disk")
      }
    return ObjectStoreError(
      kind, "\(operation): \(reason); \(advice)", mayHaveRun: mayHaveRun, cause: self)
  }

  /// A corrupt file. No system call returns this error.
  static let corrupt = FileError(code: EBADMSG)

  func readError(of key: ObjectKey) -> ObjectStoreError {
    guard [EBADMSG, EIO, EISDIR, ELOOP, EUCLEAN, ESPIPE, ENXIO].contains(code) else {
      return storeError("cannot read a value")
    }
    let reason = self == .corrupt ? "" : " (\(String(cString: strerror(code))))"
    // Escaping keeps the message on one line.
    let name = key.text.debugDescription
    return ObjectStoreError(
      .corrupt, "the file of key \(name) is corrupt\(reason): overwrite or delete it")
  }
}

/// Runs a system call, repeats it after `EINTR`, and throws `errno` if it returns -1.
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

/// Runs `call` and converts its error. `operation` starts the message, as in "cannot read a value".
func withStoreError<Value>(
  _ operation: String, mayHaveRun: Bool = false, _ call: () throws(FileError) -> Value
) throws(ObjectStoreError) -> Value {
  do throws(FileError) {
    return try call()
  } catch {
    throw error.storeError(operation, mayHaveRun: mayHaveRun)
  }
}
