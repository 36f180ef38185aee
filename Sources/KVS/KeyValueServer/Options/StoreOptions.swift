package import ArgumentParser
import ObjectStore
package import ServiceKit

/// The command-line options for the storage backend.
package struct StoreOptions: ParsableArguments {
  @Option(
    help: """
      Where to keep values: s3://bucket[/prefix], a directory as /path, ./path or \
      file:///path, or memory: for tests (default: ./data).
      """)
  package var store: String?

  @Option(
    name: .customLong("s3-bucket"), help: "The S3 bucket, if --store is not set.")
  package var s3Bucket: String?

  @Option(
    name: .customLong("s3-endpoint-url"), help: "The URL of an S3-compatible server.")
  package var s3EndpointURL: String?

  @Flag(
    name: .customLong("s3-path-style"), inversion: .prefixedNo,
    help: "Use path-style S3 URLs (default: yes with a custom endpoint).")
  package var s3PathStyle: Bool?

  @Option(help: "The bucket's region (default: from the AWS environment or profile, or us-east-1).")
  package var awsRegion: String?

  @Option(
    help: """
      The total memory for buffering uploads to S3. Allow the process 64MiB more than this \
      (default: 64MiB).
      """)
  package var partMemory: String?

  @Option(
    help: """
      Limit a directory store to this size, such as 20GiB, by deleting the least recently \
      used values. Uploads in progress do not count. Processes that share the directory need \
      the same limit (default: none).
      """
  )
  package var maxStoreBytes: String?

  package init() {}

  /// Validates the options. Errors are recorded in `reader`, and invalidate the result.
  package func resolve(_ reader: inout OptionReader) -> StoreConfiguration {
    let bucket = reader.value(
      "s3-bucket", flag: s3Bucket, allowed: "the name of a bucket", parse: Self.bucket)
    let named = reader.value(
      "store", flag: store,
      allowed: "s3://bucket[/prefix], file:///path, a path that begins with / or ., or memory:",
      parse: Self.store)
    let endpoint = reader.value(
      "s3-endpoint-url", flag: s3EndpointURL, allowed: "http://host:port or https://host:port"
    ) { $0.hasPrefix("http://") || $0.hasPrefix("https://") ? $0 : nil }
    let pathStyle = reader.bool("s3-path-style", flag: s3PathStyle)
    let region = reader.string("aws-region", flag: awsRegion)
    let memory = reader.value(
      "part-memory", flag: partMemory, default: 64 << 20,
      allowed: "a number of bytes from 5MiB to 64GiB, such as 64MiB"
    ) { ByteCount.parse($0).flatMap { (5 << 20...64 << 30).contains($0) ? $0 : nil } }
    var configuration =
      named ?? StoreConfiguration(location: bucket.map { .bucket($0) } ?? .directory("./data"))
    let limit = reader.value(
      "max-store-bytes", flag: maxStoreBytes, allowed: "a size of at least 64KiB, such as 20GiB"
    ) { ByteCount.parse($0).flatMap { $0 >= 64 << 10 ? $0 : nil } }
    if case .directory = configuration.location {
      configuration.maximumBytes = limit
    } else if let limit {
      reader.reject(
        "max-store-bytes", value: "\(limit)",
        allowed: "only with a directory as the store; give a bucket a lifecycle rule instead")
    }
    guard let name = configuration.location.bucket else { return configuration }
    var s3 = S3Configuration(bucket: name)
    s3.endpoint = endpoint
    s3.region = region
    s3.usesPathStyle = pathStyle
    s3.partMemory = memory
    configuration.s3 = s3
    return configuration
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
    let isName = name.utf8.allSatisfy {
      (0x30...0x39).contains($0) || (0x61...0x7a).contains($0 | 0x20) || "-._".utf8.contains($0)
    }
    return isName && (1...255).contains(name.utf8.count) ? name : nil
  }
}
