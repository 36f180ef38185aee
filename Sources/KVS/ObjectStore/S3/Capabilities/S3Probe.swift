import NIOHTTP1
import XML

/// Finds which S3 features a server implements, by writing, listing and deleting a few small
/// objects.
///
/// Each probe uses a random directory, so replicas can probe at the same time. Its objects are
/// written as already expired: clients never see them, and a listing that meets any that are left
/// has them deleted.
struct S3Probe {
  private static let body = "probe"
  /// The order of the last two differs between byte order and directory order.
  private static let names =
    ["value", "parent", "parent/child"] + S3KeyRestriction.allCases.compactMap(\.sample) + [
      "order/1", "order-1",
    ]
  private static let otherVersion = S3Precondition.version(ETag(high: 0, low: 0))

  private let bucket: S3Bucket
  private let directory: String

  init(_ bucket: S3Bucket) {
    self.bucket = bucket
    directory =
      "\(bucket.configuration.keyPrefix)\(S3ObjectStore.reservedPrefix)-probe-\(ETag.random().text)"
  }

  /// Runs the probe. The result is unverified if the credentials may not write.
  ///
  /// - Throws: If the server is unavailable or full, or rejects the credentials.
  func run() async throws(ObjectStoreError) -> S3Capabilities {
    // SeaweedFS would create a missing bucket for the first write.
    _ = try await bucket.mayList(attempts: 3)
    var capabilities = S3Capabilities.unverified
    let first = try put("value")
    let response = try await bucket.client.perform(first)
    if response.status == 403, bucket.storeError(for: first, response).kind == .denied {
      capabilities.hasDirectories = response.header("server")?.hasPrefix("SeaweedFS") ?? false
      return capabilities
    }
    guard response.isSuccess else { throw bucket.storeError(for: first, response) }
    do throws(ObjectStoreError) {
      try await probeConditions(&capabilities)
      try await probeNames(&capabilities)
    } catch {
      await removeObjects(hasDirectories: false)
      throw error
    }
    await removeObjects(hasDirectories: capabilities.hasDirectories)
    capabilities.isVerified = true
    return capabilities
  }

  private func probeConditions(_ capabilities: inout S3Capabilities) async throws(ObjectStoreError)
  {
    capabilities.conditionalWrites = true
    capabilities.conditionalUploads = true
    for precondition in [S3Precondition.absent, Self.otherVersion] {
      if try await !isRejected(put("value"), by: precondition) {
        capabilities.conditionalWrites = false
      }
      if try await !rejectsUpload(by: precondition) { capabilities.conditionalUploads = false }
    }
    let isDeleteRejected = try await isRejected(call(.DELETE, "value"), by: Self.otherVersion)
    capabilities.mayKeepRecords = try await bucket.client.perform(call(.DELETE, "value")).isSuccess
    var update = try put("value")
    update.headers += Self.otherVersion.headers
    let isUpdated = try await bucket.client.perform(update).isSuccess
    capabilities.conditionalDeletes = isDeleteRejected && !isUpdated
  }

  /// Whether the server rejects a request because of a condition that does not hold.
  private func isRejected(
    _ call: S3Call, by precondition: S3Precondition
  ) async throws(ObjectStoreError) -> Bool {
    var call = call
    call.headers += precondition.headers
    return try await bucket.client.perform(call).status == 412
  }

  private func rejectsUpload(by precondition: S3Precondition) async throws(ObjectStoreError) -> Bool
  {
    var begin = try put("value")
    begin.method = .POST
    begin.body = nil
    begin.query = [("uploads", "")]
    let begun = try await bucket.client.perform(begin)
    guard let upload = (try? XMLFields(begun.body))?["UploadId"] else { return false }
    var part = try call(.PUT, "value")
    part.query = [("partNumber", "1"), ("uploadId", upload)]
    part.body = S3Body(Self.body)
    let etag = try await bucket.client.perform(part).header("etag") ?? ""
    var complete = S3MultipartUpload.completion(
      of: try key("value"), upload, [S3MultipartUpload.Part(number: 1, etag: etag)])
    complete.attempts = part.attempts
    let isHonored = try await isRejected(complete, by: precondition)
    var abort = try call(.DELETE, "value")
    abort.query = [("uploadId", upload)]
    _ = try? await bucket.client.perform(abort)
    return isHonored
  }

  private func probeNames(_ capabilities: inout S3Capabilities) async throws(ObjectStoreError) {
    for name in Self.names.dropFirst() {
      do throws(ObjectStoreError) {
        _ = try await bucket.client.perform(put(name))
      } catch {
        // Some servers respond with status 500 to a name that they cannot store.
        guard error.kind == .unavailable, error.cause == nil else { throw error }
      }
    }
    capabilities.hasDirectories = try await bucket.client.perform(call(.HEAD, "order/")).isSuccess
    let stored: [String]
    let first: [String]
    do throws(ObjectStoreError) {
      stored = try await list("", limit: 100)
      first = try await list("order", limit: 1)
    } catch {
      // Without a listing, the assumptions about names remain.
      guard error.kind == .denied || error.kind == .corrupt else { throw error }
      capabilities.mayKeepRecords = false
      return
    }
    // Every server can store these, so a missing one means a temporary failure.
    guard stored.contains("order/1"), stored.contains("order-1") else {
      throw ObjectStoreError(.unavailable, "the S3 server did not store the probe's objects")
    }
    capabilities.nestedKeys = stored.contains("parent") && stored.contains("parent/child")
    capabilities.sortedListings = first == ["order-1"]
    capabilities.keyRestrictions.removeAll { $0.sample.map(stored.contains) ?? false }
    // Garage drops leading slashes, and so finds an object under a name that was never written.
    let alias = try? ObjectKey("/\(directory)/order-1")
    if try await !bucket.client.perform(S3Call(.HEAD, alias)).isSuccess {
      capabilities.keyRestrictions.removeAll { $0 == .leadingSlash }
    }
  }

  /// Returns the names of the probe's objects that were stored with their content.
  private func list(_ prefix: String, limit: Int) async throws(ObjectStoreError) -> [String] {
    let page = try await bucket.listPage(
      ListRequest(prefix: "\(directory)/\(prefix)"), nil, limit: limit)
    return page.entries.compactMap { entry in
      guard case .object(let object) = entry, object.size == Self.body.utf8.count else {
        return nil
      }
      return String(decoding: object.key.utf8.dropFirst(directory.utf8.count + 1), as: UTF8.self)
    }
  }

  /// Removes what the probe wrote. Errors are ignored, because the objects have expired.
  private func removeObjects(hasDirectories: Bool) async {
    for name in Self.names.reversed() {
      guard (try? await bucket.client.perform(call(.DELETE, name))) != nil else { return }
    }
    guard hasDirectories else { return }
    for name in Self.names {
      guard let end = name.firstIndex(where: { $0 == "/" || $0 == "\\" }) else { continue }
      _ = try? await bucket.client.perform(call(.DELETE, String(name[..<end])))
    }
    if let key = try? ObjectKey(directory) {
      _ = try? await bucket.client.perform(S3Call(.DELETE, key))
    }
  }

  private func put(_ name: String) throws(ObjectStoreError) -> S3Call {
    var call = try self.call(.PUT, name)
    call.body = S3Body(Self.body)
    // Expired despite clock skew, but too recently for another replica's sweep.
    call.headers = [(S3ObjectRecord.expiresHeader, String(bucket.clock.objectTime - 60))]
    return call
  }

  private func call(_ method: HTTPMethod, _ name: String) throws(ObjectStoreError) -> S3Call {
    var call = S3Call(method, try key(name))
    call.attempts = 3
    return call
  }

  private func key(_ name: String) throws(ObjectStoreError) -> ObjectKey {
    guard let key = try? ObjectKey("\(directory)/\(name)") else {
      throw ObjectStoreError(.unsupported, "the key prefix is too long to probe the S3 server")
    }
    return key
  }
}
