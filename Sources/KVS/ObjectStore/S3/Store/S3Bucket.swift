import Core
import HTTPClient
import Logging
import NIOCore
import NIOHTTP1
import Synchronization
import XML

/// A bucket on an S3 server: its client, its capabilities (the S3 features that the server
/// implements, which a probe finds by writing test objects), and the basic read-only operations.
///
/// The other components of ``S3ObjectStore`` are built on this type. It knows nothing about expiry.
final class S3Bucket: Sendable {
  /// One page of a `ListObjectsV2` response, in byte order, and the token for the next page.
  typealias Page = (entries: [ListPage.Entry], continuation: String?)

  /// The maximum age of a cached list permission, in seconds.
  private static let permissionCacheSeconds: Int64 = 60

  /// The directory of every ``S3RecordDirectory``, below the key prefix.
  static let recordsDirectory = "\(S3ObjectStore.reservedPrefix)/"

  let configuration: S3Configuration
  let client: S3Client
  let clock: any TimeSource
  let logger: Logger
  let recordFormat = S3RecordFormat()
  let readRefusals = S3ReadRefusals()
  private let capabilityCache: S3CapabilityCache
  private let listPermission = Mutex<(isAllowed: Bool, expires: Int64)?>(nil)

  init(
    _ configuration: S3Configuration, eventLoopGroup: any EventLoopGroup, clock: any TimeSource,
    logger: Logger
  ) throws(ObjectStoreError) {
    self.configuration = configuration
    self.clock = clock
    self.logger = logger
    client = try S3Client(configuration, eventLoopGroup: eventLoopGroup)
    let isStandard = configuration.endpoint == nil || client.endpoint.isAmazon
    capabilityCache = S3CapabilityCache(
      preset: configuration.capabilities ?? (isStandard ? .standard : nil))
  }

  /// The beginning of the names of all shared records.
  var recordsPrefix: String { configuration.keyPrefix + Self.recordsDirectory }

  // MARK: Capabilities

  /// The server's capabilities, or safe assumptions while it cannot be probed.
  var readCapabilities: S3Capabilities {
    get async { await capabilityCache.forReading(self) }
  }

  /// Returns the server's capabilities, or throws the error that prevents the probe.
  func writeCapabilities() async throws(ObjectStoreError) -> S3Capabilities {
    try await recordFormat.check(self)
    return try await capabilityCache.forWriting(self)
  }

  /// Like ``writeCapabilities()``, but returns assumptions for a server that is too full to probe.
  func deleteCapabilities() async throws(ObjectStoreError) -> S3Capabilities {
    do throws(ObjectStoreError) {
      return try await writeCapabilities()
    } catch {
      guard error.kind == .full else { throw error }
      var capabilities = S3Capabilities.unverified
      capabilities.isFull = true
      return capabilities
    }
  }

  /// Notes that a value was stored although the probe was denied.
  func didStoreUnverified() { capabilityCache.didStoreUnverified() }

  /// Probes the server until its capabilities are verified or the task is cancelled.
  func verifyCapabilities() async { await capabilityCache.verify(self) }

  // MARK: Operations

  /// Sends one `HeadObject` request.
  func headObject(_ key: ObjectKey, attempts: Int? = nil) async throws(ObjectStoreError) -> S3Lookup
  {
    var call = S3Call(.HEAD, key)
    call.attempts = attempts
    let response: S3Response
    do throws(ObjectStoreError) {
      response = try await client.perform(call)
    } catch {
      guard attempts == nil, let refusal = S3Refusal(error) else { throw error }
      return .refused(refusal)
    }
    if response.isSuccess {
      let record = try S3ObjectRecord(response)
      return record.info.etag.text.isEmpty ? .directory(nil) : .found(record)
    }
    if response.status == 404 { return .missing }
    let error = storeError(for: call, response)
    guard let refusal = S3Refusal(response, error) else { throw error }
    return .refused(refusal)
  }

  /// Returns whether a listing has an object with exactly this name.
  func isListed(_ key: ObjectKey) async throws(ObjectStoreError) -> Bool {
    // With a limit of 1, MinIO resolves the prefix as a key and repeats it.
    let page = try await listPage(ListRequest(prefix: key.text), nil, limit: 2)
    return page.entries.first?.name.utf8.elementsEqual(key.text.utf8) == true
  }

  /// Returns one page of `ListObjectsV2`, including expired objects.
  func listPage(
    _ request: ListRequest, _ continuation: String?, limit: Int
  ) async throws(ObjectStoreError) -> Page {
    var call = S3Call(.GET)
    call.query = [
      ("list-type", "2"), ("encoding-type", "url"),
      ("max-keys", String(min(limit, ListRequest.maximumLimit))),
    ]
    if !request.prefix.isEmpty { call.query.append(("prefix", request.prefix)) }
    if let delimiter = request.delimiter { call.query.append(("delimiter", delimiter)) }
    if let continuation {
      call.query.append(("continuation-token", continuation))
    } else if let after = request.after, !after.isEmpty {
      call.query.append(("start-after", after))
    }
    call.streamsResponse = true
    let document = try await readListing(call)
    let entries =
      document.objects.map { ListPage.Entry.object($0) }
      + document.prefixes.map { ListPage.Entry.prefix($0) }
    let sorted = entries.sorted { $0.name.precedesByBytes($1.name) }
    return (sorted, document.isTruncated ? document.continuation : nil)
  }

  /// Sends a list request and parses the response. Retries if the body is interrupted.
  private func readListing(_ call: S3Call) async throws(ObjectStoreError) -> S3ListDocument {
    var attempt = 0
    while true {
      let response = try await client.perform(call)
      guard let stream = response.stream else { throw storeError(for: call, response) }
      do {
        var document = S3ListDocument()
        while let chunk = try await stream.next() { try document.append(Array(buffer: chunk)) }
        try document.finish()
        return document
      } catch let error as XMLError {
        stream.close()
        throw ObjectStoreError(.corrupt, "S3 returned a malformed listing", cause: error)
      } catch {
        stream.close()
        if Task.isCancelled { throw .cancelled }
        attempt += 1
        guard attempt < configuration.retries.attempts else {
          throw ObjectStoreError(.unavailable, "listing: \(error)", cause: error)
        }
        try? await Task.sleep(for: configuration.retries.backoff.delay(forRetry: attempt))
      }
    }
  }

  // MARK: Permissions and errors

  /// Tests whether the credentials may list the bucket, and caches the result.
  func mayList(attempts: Int? = nil) async throws(ObjectStoreError) -> Bool {
    var call = S3Call(.GET)
    call.query = [("list-type", "2"), ("max-keys", "1")]
    if !configuration.keyPrefix.isEmpty { call.query.append(("prefix", configuration.keyPrefix)) }
    call.attempts = attempts
    let response = try await client.perform(call)
    if response.isSuccess || response.status == 403 {
      if response.status == 403, response.error.code != "AccessDenied" {
        throw storeError(for: call, response)
      }
      let permission = (response.isSuccess, clock.objectTime + Self.permissionCacheSeconds)
      listPermission.withLock { $0 = permission }
      return response.isSuccess
    }
    throw storeError(for: call, response)
  }

  /// Like ``mayList(attempts:)``, but uses the cached result if it is recent.
  func isListingAllowed() async throws(ObjectStoreError) -> Bool {
    if let cached = listPermission.withLock({ $0 }), clock.objectTime < cached.expires {
      return cached.isAllowed
    }
    return try await mayList()
  }

  /// Returns if the error response to a read means that the key is missing, and otherwise throws it.
  func checkIsMissing(
    _ key: ObjectKey, _ call: S3Call, _ response: S3Response
  ) async throws(ObjectStoreError) {
    if response.status == 404 { return }
    let error = storeError(for: call, response)
    guard let refusal = S3Refusal(response, error) else { throw error }
    try await readRefusals.checkIsMissing(key, after: refusal, in: self)
  }

  /// Converts an unexpected response to an error.
  func storeError(for call: S3Call, _ response: S3Response) -> ObjectStoreError {
    switch (response.status, response.error.code) {
    case (400, "XMinioInvalidObjectName"), (400, "XMinioInvalidResourceName"),
      (400, "KeyTooLongError"), (400, "InvalidObjectName"), (400, "InvalidURI"):
      return ObjectStoreError(
        .invalidKey, "this S3 server does not accept the key as a name (\(response.error.code))")
    case (_, "XMinioObjectExistsAsDirectory"), (_, "XMinioParentIsObject"),
      (_, "ExistingObjectIsDirectory"), (_, "ExistingObjectIsFile"):
      return .nestedKey
    case (501, _):
      return ObjectStoreError(
        .unsupported,
        "this S3 server does not implement the request: \(response.error.message)")
    default: break
    }
    let code = response.error.code.isEmpty ? "" : ", \(response.error.code)"
    let message = response.error.message.isEmpty ? "" : ": \(response.error.message)"
    let text =
      "\(call.name) at \(client.endpoint.origin) was refused (status \(response.status)\(code))"
    let kind: ObjectStoreError.Kind =
      switch (response.status, response.error.code) {
      case (_, "EntityTooLarge"): .tooLarge
      case (_, "QuotaExceeded"), (_, "XMinioAdminBucketQuotaExceeded"), (507, _): .full
      // Garage reports a quota as a missing permission.
      case (403, _) where response.error.message.contains("quota is reached"): .full
      case (400, _), (403, _), (405, _): .denied
      default: .unavailable
      }
    return ObjectStoreError(kind, text + message, mayHaveRun: response.mayHaveRunBefore)
  }
}
