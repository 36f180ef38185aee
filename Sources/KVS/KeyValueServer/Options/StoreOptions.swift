import Core
import ArgumentParser
import CloudCredentials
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
    },
    help: "The URL of an S3-compatible server (default: AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL).")
  private var endpoint: String?

  @Option(
    "s3-encryption",
    .string(allowed: "AES256, aws:kms or aws:kms:dsse") {
      ["AES256", "aws:kms", "aws:kms:dsse"].contains($0)
    },
    help: """
      The server-side encryption to request for each object: AES256, aws:kms or aws:kms:dsse \
      (default: aws:kms with --s3-kms-key-id, or else the bucket's).
      """)
  private var encryption: String?

  @Option(
    "s3-kms-key-id",
    .string(allowed: "the ID, ARN or alias of a KMS key") { text in
      !text.isEmpty && text.utf8.allSatisfy { $0.isAlphanumeric(or: "-_:/.") }
    }, help: "The KMS key for server-side encryption.")
  private var kmsKeyID: String?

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
    help:
      "The total memory for buffering uploads to S3. Further uploads use files in TMPDIR. Allow the process 64MiB more than this."
  )
  private var partMemory = 64 << 20

  @Option(
    "max-store-bytes", .bytes(in: (64 << 10)...(1 << 60)),
    help: """
      Limit a directory store to this size, such as 20GiB, by deleting the least recently \
      used values: those below a --build-cache-prefix, or any if there is none. Uploads in \
      progress do not count. Processes that share the directory need the same limit (default: none).
      """)
  private var maximumBytes: Int?

  @Option(
    "cache-dir", .directory,
    help: """
      Keep copies of a bucket's values in this directory. Each read still asks the bucket whether \
      the copy is current, except below a --build-cache-prefix.
      """)
  private var cacheDirectory: String?

  @Option(
    "max-cache-bytes", .bytes(in: (64 << 10)...(1 << 60)),
    help: "The size limit of --cache-dir. The least recently used copies are deleted.")
  private var maximumCacheBytes = 10 << 30

  @Option(
    "build-cache-prefix",
    // Without the last slash, `bazel` would also apply Bazel's rules to `bazel-backup/`.
    .list(of: "prefixes such as bazel/, which end with a slash and begin with no slash or dot") {
      !$0.hasSuffix("/") || $0.hasPrefix("/") || $0.hasPrefix(".") ? nil : $0
    },
    help: """
      Comma-separated prefixes of data that can be rebuilt, such as bazel/,gradle/. It takes no \
      locks. Below these prefixes, and nowhere else, Bazel's blobs are verified, and an action \
      without its outputs is a miss. All replicas need the same prefixes.
      """)
  private var buildCachePrefixes: [String] = []

  @Option(
    "build-cache-max-age", .duration(in: .zero...(.seconds(6 * 3600))),
    help: """
      How long a value below a --build-cache-prefix is served from --cache-dir without asking the \
      bucket. That an output of Bazel exists is remembered for as long, but at most five minutes.
      """)
  private var maximumAge = Duration.seconds(3600)

  var configuration: StoreConfiguration {
    var configuration =
      named ?? StoreConfiguration(location: bucket.map { .bucket($0) } ?? .directory("./data"))
    configuration.maximumBytes = maximumBytes
    configuration.rebuildableKeys = KeyPrefixes(buildCachePrefixes)
    guard let name = configuration.location.bucket else { return configuration }
    configuration.maximumAge = maximumAge
    configuration.cache = cacheDirectory.map { ($0, maximumCacheBytes) }
    var s3 = S3Configuration(bucket: name)
    let environment = s3.environment
    s3.endpoint = endpoint ?? environment["AWS_ENDPOINT_URL_S3"] ?? environment["AWS_ENDPOINT_URL"]
    s3.encryption = encryption ?? kmsKeyID.map { _ in "aws:kms" }
    s3.kmsKeyID = kmsKeyID
    s3.region = region
    s3.usesPathStyle = usesPathStyle
    s3.partMemory = partMemory
    configuration.s3 = s3
    return configuration
  }

  func validate() {
    if encryption == "AES256", kmsKeyID != nil {
      OptionContext.reject(
        "s3-encryption", value: "AES256", allowed: "aws:kms or aws:kms:dsse with --s3-kms-key-id")
    }
    if let cacheDirectory, configuration.location.bucket == nil {
      OptionContext.reject(
        "cache-dir", value: cacheDirectory, allowed: "only with a bucket as the store")
    }
    if configuration.location.bucket == nil, !OptionContext.isSet("s3-bucket") {
      // Otherwise, values that are meant for a bucket would go to a directory that nobody keeps.
      for name in ["s3-endpoint-url", "s3-encryption", "s3-kms-key-id", "s3-path-style"]
      where OptionContext.isSet(name) {
        OptionContext.reject(
          name, value: nil,
          allowed: "only with a bucket as the store: set --s3-bucket, or --store s3://bucket")
      }
    }
    if !OptionContext.isSet("store"), !OptionContext.isSet("s3-bucket") {
      OptionContext.rejectEmpty("STORE", of: "store", "use ./data")
      OptionContext.rejectEmpty("S3_BUCKET", of: "s3-bucket", "use ./data")
    }
    if maximumBytes != nil, buildCachePrefixes.isEmpty {
      OptionContext.rejectEmpty("BUILD_CACHE_PREFIX", of: "build-cache-prefix", "evict any value")
    }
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
