import Core

/// Looks up the metadata (`record`) of S3 objects, and reports those whose time to live has expired
/// to the sweeper, which deletes them in the background.
struct S3MetadataReader: Sendable {
  let bucket: S3Bucket
  /// Receives the keys of objects that are due for removal; ``S3Sweeper`` consumes them.
  let expiredKeys: AsyncStream<ObjectKey>.Continuation

  /// Returns a key's object even if it has expired, or nil if there is none.
  ///
  /// - Parameter attempts: Overrides the configured number of attempts.
  func find(
    _ key: ObjectKey, attempts: Int? = nil
  ) async throws(ObjectStoreError) -> S3ObjectRecord? {
    let lookup = try await self.lookUp(key, attempts: attempts)
    if case .refused(let refusal) = lookup {
      try await bucket.readRefusals.checkIsMissing(key, after: refusal, in: bucket)
    }
    return lookup.record
  }

  /// Like ``find(_:attempts:)``, but returns a refusal as such, and distinguishes directories.
  func lookUp(_ key: ObjectKey, attempts: Int? = nil) async throws(ObjectStoreError) -> S3Lookup {
    let lookup = try await bucket.headObject(key, attempts: attempts)
    guard await bucket.readCapabilities.hasDirectories else { return lookup }
    // If a key has keys below it, SeaweedFS reports its metadata under the name with a slash.
    if key.text.utf8.last == UInt8(ascii: "/") {
      return lookup.record?.isCertainlyValue == true ? .missing : lookup
    }
    guard case .missing = lookup, let name = try? ObjectKey(key.text + "/") else { return lookup }
    let other = try await bucket.headObject(name, attempts: attempts)
    if case .refused(let refusal) = other, !refusal.mayHideAbsence { throw refusal.error }
    guard let directory = other.record else { return lookup }
    return .directory(directory.isCertainlyValue ? directory : nil)
  }

  /// Returns a key's object, or nil if it is missing or has expired.
  func findLive(_ key: ObjectKey) async throws(ObjectStoreError) -> S3ObjectRecord? {
    guard let record = try await find(key) else { return nil }
    return isLive(record, key) ? record : nil
  }

  /// Returns whether an object has not expired, and reports it to the sweeper if its removal is
  /// due.
  func isLive(_ record: S3ObjectRecord, _ key: ObjectKey) -> Bool {
    guard record.info.isExpired(at: bucket.clock.objectTime) else { return true }
    if isDueForRemoval(record) { expiredKeys.yield(key) }
    return false
  }

  /// Whether the configured delay between an object's expiry and its removal has passed.
  func isDueForRemoval(_ record: S3ObjectRecord) -> Bool {
    record.info.isExpired(at: bucket.clock.objectTime - bucket.configuration.sweepDelay)
  }

  /// Whether a sweep of any replica may be removing an object by the time that a change reaches it.
  ///
  /// Half of the delay allows for clock skew and for the change's way to the server.
  func mayBeSwept(_ record: S3ObjectRecord) -> Bool {
    record.info.isExpired(at: bucket.clock.objectTime - bucket.configuration.sweepDelay / 2)
  }

  /// Returns the restriction under which the server might resolve a key to another key's object.
  ///
  /// None applies if the server lists an object with exactly this name, such as a folder marker of
  /// another tool.
  func ambiguousKeyRestriction(of key: ObjectKey) async throws(ObjectStoreError)
    -> S3KeyRestriction?
  {
    let capabilities = await bucket.readCapabilities
    if let restriction = capabilities.blockingRestriction(of: key) { return restriction }
    let restrictions = capabilities.keyRestrictions
    guard let restriction = restrictions.first(where: { $0.isAmbiguous && $0.applies(to: key) })
    else { return nil }
    do throws(ObjectStoreError) {
      if try await bucket.isListed(key), try await find(key) != nil { return nil }
    } catch {
      guard error.kind == .denied || error.kind == .invalidKey else { throw error }
    }
    return restriction
  }
}
