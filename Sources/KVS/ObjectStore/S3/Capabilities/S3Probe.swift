import NIOHTTP1
import XML

/// Finds which S3 features a server implements, by writing, listing and deleting a few small
/// objects.
///
/// Each probe uses a random directory, so replicas can probe at the same time. Its objects are
/// written as already expired: clients never see them, and a listing that meets any that are left
/// has them deleted.
///
/// Each question has an object of its own, because some servers allow only one change of a name per
/// second.
struct S3Probe {
  private static let body = "probe"
  /// The objects that exist when the questions about preconditions are asked.
  private static let existing = [
    "deleted", "put-absent", "put-match", "upload-absent", "upload-match", "delete-match",
  ]
  /// The order of the last two differs between byte order and directory order.
  private static let names =
    ["parent", "parent/child"] + S3KeyRestriction.allCases.compactMap(\.sample) + [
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
    let first = try put(Self.existing[0])
    let response = try await bucket.client.perform(first)
    if response.status == 403, bucket.storeError(for: first, response).kind == .denied {
      capabilities.hasDirectories = response.header("server")?.hasPrefix("SeaweedFS") ?? false
      return capabilities
    }
    guard response.isSuccess else { throw bucket.storeError(for: first, response) }
    do throws(ObjectStoreError) {
      for name in Self.existing.dropFirst() {
        let call = try put(name)
        let response = try await bucket.client.perform(call)
        guard response.isSuccess else { throw bucket.storeError(for: call, response) }
      }
      capabilities.fullChecksums = try await keepsChecksum()
      try await probeNames(&capabilities)
      try await probeConditions(&capabilities)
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
    for (name, precondition) in [("absent", S3Precondition.absent), ("match", Self.otherVersion)] {
      if try await !isRejected(put("put-\(name)"), by: precondition) {
        capabilities.conditionalWrites = false
      }
      if try await upload("upload-\(name)", if: precondition) != 412 {
        capabilities.conditionalUploads = false
      }
    }
    let isDeleteRejected = try await isRejected(
      call(.DELETE, "delete-match"), by: Self.otherVersion)
    if try await !bucket.client.perform(call(.DELETE, "deleted")).isSuccess {
      capabilities.mayKeepRecords = false
    }
    var update = try put("missing")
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

  /// Sends a multipart upload, and returns the status of its completion, or nil if it cannot begin.
  private func upload(
    _ name: String, if precondition: S3Precondition, isChecksummed: Bool = false
  ) async throws(ObjectStoreError) -> Int? {
    var begin = try put(name)
    begin.method = .POST
    begin.body = nil
    begin.query = [("uploads", "")]
    if isChecksummed { begin.headers += S3Checksum.uploadHeaders }
    let begun = try await bucket.client.perform(begin)
    guard let upload = (try? XMLFields(begun.body))?["UploadId"] else { return nil }
    var abort = try call(.DELETE, name)
    abort.query = [("uploadId", upload)]
    do throws(ObjectStoreError) {
      let response = try await complete(
        name, upload, if: precondition, isChecksummed: isChecksummed)
      if !response.isSuccess { _ = try? await bucket.client.perform(abort) }
      return response.status
    } catch {
      _ = try? await bucket.client.perform(abort)
      throw error
    }
  }

  /// Sends the only part of an upload, and returns the response to its completion.
  private func complete(
    _ name: String, _ upload: String, if precondition: S3Precondition, isChecksummed: Bool
  ) async throws(ObjectStoreError) -> S3Response {
    let body = S3Body(Self.body)
    var part = try call(.PUT, name)
    part.query = [("partNumber", "1"), ("uploadId", upload)]
    part.body = body
    if isChecksummed { part.headers = [S3Checksum.partHeader(body.crc32)] }
    let etag = try await bucket.client.perform(part).header("etag") ?? ""
    var completion = S3MultipartUpload.completion(
      of: try key(name), upload, [S3MultipartUpload.Part(1, body, etag: etag)],
      isChecksummed: isChecksummed)
    completion.attempts = part.attempts
    completion.headers += precondition.headers
    return try await bucket.client.perform(completion)
  }

  /// Whether the server returns the right ``S3Checksum`` for a multipart upload.
  private func keepsChecksum() async throws(ObjectStoreError) -> Bool {
    var read = try call(.GET, "checksum")
    read.headers = [S3Checksum.readHeader]
    do throws(ObjectStoreError) {
      guard try await upload("checksum", if: .none, isChecksummed: true) == 200 else {
        return false
      }
      let response = try await bucket.client.perform(read)
      return S3Checksum.ofWholeObject(in: response) == S3Body(Self.body).crc32
    } catch {
      // The same credentials have just written without the checksum's headers.
      guard Self.isServerError(error) || error.kind == .denied else { throw error }
      return false
    }
  }

  /// Some servers respond with status 500 to a request that they do not support.
  private static func isServerError(_ error: ObjectStoreError) -> Bool {
    guard error.kind == .unavailable else { return false }
    return error.cause == nil || error.cause is S3PossibleDamage
  }

  private func probeNames(_ capabilities: inout S3Capabilities) async throws(ObjectStoreError) {
    for name in Self.names {
      do throws(ObjectStoreError) {
        _ = try await bucket.client.perform(put(name))
      } catch {
        guard Self.isServerError(error) else { throw error }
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
      return
    }
    capabilities.mayKeepRecords = true
    // Every server can store these, so a missing one means a temporary failure.
    guard stored.contains("order/1"), stored.contains("order-1") else {
      throw ObjectStoreError(.unavailable, "the S3 server did not store the probe's objects")
    }
    capabilities.nestedKeys = stored.contains("parent") && stored.contains("parent/child")
    capabilities.sortedListings = first == ["order-1"]
    capabilities.keyRestrictions.removeAll { $0.sample.map(stored.contains) ?? false }
    // Testing this would take a stalled download of megabytes. MinIO is the only server known for it,
    // and its reserved suffix shows through a proxy, which its `Server` header may not.
    capabilities.readsBlockChanges = capabilities.keyRestrictions.contains(.minioDirectorySuffix)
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
    for name in Self.names.reversed() + Self.existing + ["checksum", "missing"] {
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
