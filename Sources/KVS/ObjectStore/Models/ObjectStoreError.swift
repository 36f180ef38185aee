/// An error of the store: the storage backend of http-kvs (S3, files or memory).
package struct ObjectStoreError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The condition of a write does not hold. Nothing was changed.
    case conditionFailed
    /// Reading the body of a write threw, or did not have the declared length. Nothing was changed.
    case sourceFailed
    /// The value exceeds a size limit. Nothing was changed.
    case tooLarge
    /// The store cannot hold this key, or the key is the digest of other content. Nothing was
    /// changed. The message is meant for the client.
    case invalidKey
    /// The store cannot hold this key together with an existing one. Nothing was changed. The
    /// message is meant for the client.
    case conflict
    /// The store cannot perform the operation safely. Nothing was changed. The message is meant for
    /// the client.
    case unsupported
    /// The store has no space left. Nothing was changed.
    case full
    /// The backend rejected this process's credentials or permissions.
    case denied
    /// The backend did not respond, or responded with an error. A retry may succeed.
    case unavailable
    /// The store is overloaded, or the key is contended. Retry later.
    case busy
    /// Stored data or a backend's response is malformed.
    case corrupt
    /// The data's format is a newer release's, or unknown. The message is meant for the client.
    case format
    /// The task was cancelled.
    case cancelled
  }

  package let kind: Kind
  /// One line without secrets that says what failed, where, and what to do.
  package let message: String
  /// Whether the change may have been applied, or may still be.
  package let mayHaveRun: Bool
  package let cause: (any Error)?
  /// In how many seconds a retry can succeed.
  package var retryAfter = 1

  package init(
    _ kind: Kind, _ message: String, mayHaveRun: Bool = false, cause: (any Error)? = nil
  ) {
    self.kind = kind
    self.message = message
    self.mayHaveRun = mayHaveRun
    self.cause = cause
  }

  package var description: String { message }

  /// The cause of an error that affects only one value.
  private struct UnreadableValue: Error {}

  /// Whether a read has failed because of the value or its own permissions, and other values may be fine.
  package var isUnreadableValue: Bool {
    kind == .corrupt || kind == .format || cause is UnreadableValue
      || (cause as? FileError)?.isDenied == true
  }

  /// The same error, for a preparatory step that failed before the change itself was attempted.
  var withoutEffect: ObjectStoreError { ObjectStoreError(kind, message, cause: cause) }

  /// The task was cancelled before anything was changed.
  package static var cancelled: ObjectStoreError {
    ObjectStoreError(.cancelled, "the operation was cancelled")
  }

  /// A request has been cancelled after ``Timeouts/request``.
  package static func noProgress(mayHaveRun: Bool) -> ObjectStoreError {
    ObjectStoreError(
      .unavailable, "the request made no progress for \(Timeouts.request)", mayHaveRun: mayHaveRun)
  }

  /// - Parameter subject: What has the format, such as "the bucket".
  static func newerFormat(_ version: String, of subject: String) -> ObjectStoreError {
    ObjectStoreError(
      .format,
      "\(subject) has format \(version.prefix(16)), which only a newer release of http-kvs can read"
    )
  }

  static func newerFormat(_ version: String, of key: ObjectKey) -> ObjectStoreError {
    newerFormat(version, of: "the value of \(key.text.debugDescription)")
  }

  static func unreadableValue(of key: ObjectKey, _ reason: ObjectStoreError) -> ObjectStoreError {
    ObjectStoreError(
      reason.kind, "the value of \(key.text.debugDescription) cannot be read: \(reason)",
      cause: UnreadableValue())
  }

  static func conditionFailed(_ condition: WriteCondition) -> ObjectStoreError {
    let message =
      switch condition {
      case .isMissing: "the key already has a value"
      case .matches: "the key has no value with that ETag"
      case .isVersion: "the value has changed"
      case .none: "the condition does not hold"
      }
    return ObjectStoreError(.conditionFailed, message)
  }
}
