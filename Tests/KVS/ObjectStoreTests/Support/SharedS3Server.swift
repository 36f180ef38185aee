import CloudCredentials
import Core
import LocalServers
import Logging
import NIOPosix
import TestSupport

@testable import ObjectStore

/// One S3 server of each kind for all tests of this process. Each test creates its own bucket.
enum SharedS3Server {
  private typealias Started = (server: S3Server, capabilities: S3Capabilities)

  private static let minio = Task { try await start(.minio) }
  private static let seaweedfs = Task { try await start(.seaweedfs) }
  private static let garage = Task { try await start(.garage) }

  static func server(_ kind: S3Server.Kind = .minio) async throws -> S3Server {
    try await started(kind).server
  }

  /// Returns the result of one probe, which spares each test its own.
  static func capabilities(_ kind: S3Server.Kind) async throws -> S3Capabilities {
    try await started(kind).capabilities
  }

  private static func started(_ kind: S3Server.Kind) async throws -> Started {
    // SeaweedFS idles for 20 s at start, so it starts while other tests run.
    let slow = seaweedfs
    return switch kind {
    case .minio: try await minio.value
    case .seaweedfs: try await slow.value
    case .garage: try await garage.value
    }
  }

  /// The server lasts as long as the process, whose end its watchdog notices.
  private static func start(_ kind: S3Server.Kind) async throws -> Started {
    let server: S3Server = try await withCheckedThrowingContinuation { continuation in
      _ = Task {
        let isStarted = Once(continuation)
        do {
          try await withLocalProcesses { (processes) async throws -> Void in
            isStarted.resume(with: .success(try await processes.startS3Server(kind)))
            while true { try await Task.sleep(for: .seconds(3600)) }
          }
        } catch {
          isStarted.resume(with: .failure(error))
        }
      }
    }
    let store = try s3Store(server.endpoint, kind: kind, bucket: try await server.newBucket())
    return (server, try await store.bucket.writeCapabilities())
  }
}

/// A continuation that ignores every resume after the first.
private final class Once: Sendable {
  private let continuation: Observed<CheckedContinuation<S3Server, any Error>?>

  init(_ continuation: CheckedContinuation<S3Server, any Error>) {
    self.continuation = Observed(continuation)
  }

  func resume(with result: Result<S3Server, any Error>) {
    let taken = continuation.update { continuation in
      defer { continuation = nil }
      return continuation
    }
    taken?.resume(with: result)
  }
}

/// Returns a store on a bucket, with short retry delays.
func s3Store(
  _ endpoint: String, kind: S3Server.Kind = .minio, bucket: String,
  clock: ManualTime = ManualTime(),
  _ change: (inout S3Configuration) -> Void = { _ in }
) throws(ObjectStoreError) -> S3ObjectStore {
  var configuration = S3Configuration(bucket: bucket)
  configuration.endpoint = endpoint
  configuration.region = "us-east-1"
  configuration.environment = AWSEnvironment([:])
  configuration.credentials = StaticCredentials(
    AWSCredentials(
      accessKeyID: kind.credentials.id, secretAccessKey: kind.credentials.secret))
  configuration.sweepInterval = nil
  configuration.retries.backoff = Backoff(.milliseconds(2) ... .milliseconds(50), jitter: 0.5...1)
  // A timeout fires only in a test that shortens it.
  configuration.connectTimeout = .seconds(120)
  configuration.silenceTimeout = .seconds(120)
  change(&configuration)
  return try S3ObjectStore(
    configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, clock: clock,
    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
}
