import Core
import ArgumentParser
import ObjectStore
import ServiceKit

/// The options for the storage backend.
struct StoreOptions: ParsableArguments {
  @Option(
    "store",
    OptionFormat(
      allowed: "s3://bucket[/prefix], file:///path, a path that begins with / or ., or memory:"
    ) { StoreOptions.store($0) },
    help: """
      Where to keep values: s3://bucket[/prefix], a directory as /path, ./path or \
      file:///path, or memory: for tests (default: ./data).
      """)
  private var named: StoreConfiguration?

  @Option(
    "s3-bucket", OptionFormat(allowed: "the name of a bucket") { StoreOptions.bucket($0) },
    help: "The S3 bucket, if --store is not set.")
  private var bucket: String?

  @Option(
    "s3-endpoint-url",
    .string(allowed: "http://host:port or https://host:port") {
      $0.hasPrefix("http://") || $0.hasPrefix("https://")
    }, help: "The URL of an S3-compatible server.")
  private var endpoint: String?

  @Option(
    "s3-path-style", .boolean,
    help: "Whether S3 URLs are path-style: true or false (default: true with a custom endpoint).")
  private var usesPathStyle: Bool?

  @Option(
    "aws-region", .string,
    help: "The bucket's region (default: from the AWS environment or profile, or us-east-1).")
  private var region: String?

  @Option(
    "part-memory", .bytes(in: (5 << 20)...(64 << 30)),
    help: "The total memory for buffering uploads to S3. Allow the process 64MiB more than this.")
  private var partMemory = 64 << 20

  @Option(
    "max-store-bytes", .bytes(in: (64 << 10)...(1 << 60)),
    help: """
      Limit a directory store to this size, such as 20GiB, by deleting the least recently \
      used values. Uploads in progress do not count. Processes that share the directory need \
      the same limit (default: none).
      """)
  private var maximumBytes: Int?

  var configuration: StoreConfiguration {
    var configuration =
      named ?? StoreConfiguration(location: bucket.map { .bucket($0) } ?? .directory("./data"))
    configuration.maximumBytes = maximumBytes
    guard let name = configuration.location.bucket else { return configuration }
    var s3 = S3Configuration(bucket: name)
    s3.endpoint = endpoint
    s3.region = region
    s3.usesPathStyle = usesPathStyle
    s3.partMemory = partMemory
    configuration.s3 = s3
    return configuration
  }

  func validate() {
    if case .directory = configuration.location { return }
    if let maximumBytes {
      OptionContext.reject(
        "max-store-bytes", value: "\(maximumBytes)",
        allowed: "only with a directory as the store; give a bucket a lifecycle rule instead")
    }
  }

  private static func store(_ text: String) -> StoreConfiguration? {
    guard text.hasPrefix("s3://") else {
      return location(text).map { StoreConfiguration(location: $0) }
    }
    var segments = text.dropFirst("s3://".count)
      .split(separator: "/", omittingEmptySubsequences: false).map { String($0) }
    if segments.count > 1, segments.last == "" { segments.removeLast() }
    guard let name = bucket(segments.removeFirst()) else { return nil }
    let prefix = segments.map { $0 + "/" }.joined()
    guard !segments.contains(where: { ["", ".", ".."].contains($0) }),
      prefix.utf8.count <= ObjectKey.maximumLength / 4
    else { return nil }
    return StoreConfiguration(location: .bucket(name), prefix: prefix)
  }

  private static func location(_ text: String) -> StoreConfiguration.Location? {
    if text == "memory:" || text == "memory" { return .memory }
    if text.hasPrefix("file://") {
      let path = text.dropFirst("file://".count)
      return path.hasPrefix("/") ? .directory(String(path)) : nil
    }
    return text.hasPrefix("/") || text.hasPrefix(".") ? .directory(text) : nil
  }

  /// Validates a bucket name and drops a trailing slash. Legacy names may contain underscores.
  private static func bucket(_ text: String) -> String? {
    let name = text.hasSuffix("/") ? String(text.dropLast()) : text
    let isName = name.utf8.allSatisfy { $0.isAlphanumeric(or: "-._") }
    return isName && (1...255).contains(name.utf8.count) ? name : nil
  }
}
