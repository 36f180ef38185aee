package import JSON

/// State in memory that a ``StateFile`` saves, as records that are lists of fields.
///
/// A record states a value and not a difference, so that restoring it twice does no harm.
package protocol SavedTable: Sendable {
  /// Calls `body` for each record that has changed since the last call. The first call only starts the tracking.
  func takeChanges(_ body: ([JSONValue]) -> Void)

  /// Calls `body` for every record, without holding up changes meanwhile.
  func forEachRecord(_ body: ([JSONValue]) -> Void)

  /// Applies a record. Returns false if it is malformed.
  func restore(_ fields: [JSONNode]) -> Bool

  /// Gives the table a function that saves all changes at once, for those that a crash must not undo. It
  /// returns whether they are on the disk.
  func setSaving(_ saveNow: @escaping @Sendable () async -> Bool)
}

extension SavedTable {
  package func setSaving(_ saveNow: @escaping @Sendable () async -> Bool) {}
}

extension JSONValue {
  package static func whole(_ number: some BinaryInteger) -> JSONValue { .number(String(number)) }
}
