import ArgumentParser
import ObjectStore
import ServiceKit
import Testing

@testable import KeyValueServer

@Suite struct ServingOptionsTests {
  private func read(
    _ arguments: String..., environment: [String: String] = [:]
  ) throws -> ServingOptions {
    try ServingOptions.parse(arguments, environment: environment)
  }

  @Test func theDefaultsAreLoopbackAndADirectory() throws {
    let options = try read()
    #expect("\(options.address)" == "127.0.0.1:8080")
    #expect(options.store.location == .directory("./data"))
    #expect(options.shutdown.gracePeriod == .seconds(10))
    #expect(options.shutdown.lameDuck == .seconds(1))
    #expect(options.maximumValueBytes == 5 << 30)
  }

  @Test func everyOptionHasAnEnvironmentVariable() throws {
    let options = try read(environment: [
      "ADDRESS": "0.0.0.0:80", "ALLOW_ANONYMOUS": "true", "STORE": "file:///srv/values",
      "TERMINATION_GRACE_PERIOD": "1m30s", "LAMEDUCK": "500ms",
      "MAX_VALUE_BYTES": "64MiB", "IDLE_TIMEOUT": "5s", "MONITOR_ADDRESS": ":9090",
      "CORS_ORIGINS": "https://a.example, https://b.example", "ACCESS_LOG": "1",
    ])
    #expect("\(options.address)" == "0.0.0.0:80")
    #expect(options.store.location == .directory("/srv/values"))
    #expect(options.shutdown.gracePeriod == .seconds(90))
    #expect(options.shutdown.lameDuck == .milliseconds(500))
    #expect(options.maximumValueBytes == 64 << 20)
    #expect(options.idleTimeout == .seconds(5))
    #expect("\(options.monitorAddress)" == ":9090")
    #expect(options.access.cors.origins == ["https://a.example", "https://b.example"])
    #expect(options.logsEveryRequest)
  }

  @Test func stores() throws {
    #expect(try read("--store", "memory:").store.location == .memory)
    #expect(try read("--store", "/srv").store.location == .directory("/srv"))
    #expect(try read("--store", "./x").store.location == .directory("./x"))
    for store in ["file://relative", "ftp://x", "values", ""] {
      #expect(throws: UsageError.self, "\(store)") { try read("--store", store) }
    }
  }

  @Test func buckets() throws {
    #expect(try read("--store", "s3://values").store.location == .bucket("values"))
    #expect(try read(environment: ["S3_BUCKET": "values"]).store.location == .bucket("values"))
    // `STORE` takes precedence over `S3_BUCKET`.
    let both = ["S3_BUCKET": "values", "STORE": "memory:"]
    #expect(try read(environment: both).store.location == .memory)
    let configured = try read(
      "--store", "s3://values/", "--part-memory", "8MiB",
      environment: ["S3_ENDPOINT_URL": "http://127.0.0.1:9000", "AWS_REGION": "eu-west-1"])
    #expect(configured.store.s3?.bucket == "values")
    #expect(configured.store.s3?.endpoint == "http://127.0.0.1:9000")
    #expect(configured.store.s3?.region == "eu-west-1")
    #expect(configured.store.s3?.partMemory == 8 << 20)
    #expect(configured.store.s3?.usesPathStyle == nil)
    let named = try read("--store", "s3://values", environment: ["S3_PATH_STYLE": "false"])
    #expect(named.store.s3?.usesPathStyle == false)
    for store in ["s3://", "s3://a//b", "s3://a/../b", "s3:///a", "s3://a b"] {
      #expect(throws: UsageError.self, "\(store)") { try read("--store", store) }
    }
  }

  @Test(arguments: ["s3://values/team/a", "s3://values/team/a/"])
  func aBucketCanHaveAPrefix(_ text: String) throws {
    let store = try read("--store", text).store
    #expect(store.location == .bucket("values"))
    #expect(store.description == "s3://values/team/a/")
  }

  @Test(arguments: [
    ("S3_ENDPOINT_URL", "http://minio:9000"), ("S3_ENCRYPTION", "AES256"), ("S3_KMS_KEY_ID", "key"),
    ("S3_PATH_STYLE", "true"),
  ])
  func anOptionForS3NeedsABucket(variable: String, value: String) throws {
    let option = "--" + variable.lowercased().replacing("_", with: "-")
    #expect(throws: UsageError.self) { try read(option, value) }
    #expect(throws: UsageError.self) { try read(environment: [variable: value, "S3_BUCKET": ""]) }
    _ = try read(environment: [variable: value, "S3_BUCKET": "values"])
    _ = try read(option, value, "--store", "s3://values")
  }

  @Test func onlyADirectoryCanHaveASizeLimit() throws {
    #expect(try read("--max-store-bytes", "1GiB").store.sizeLimit?.bytes == 1 << 30)
    #expect(throws: UsageError.self) { try read("--max-store-bytes", "1KiB") }
    for store in ["memory:", "s3://values"] {
      #expect(throws: UsageError.self) { try read("--store", store, "--max-store-bytes", "1GiB") }
    }
  }

  @Test func anonymousReadsRequireAuthenticatedWrites() throws {
    #expect(try read("--tokens-file", "t").access.anonymousReadPrefix == nil)
    #expect(
      try read("--tokens-file", "t", "--allow-anonymous-reads").access.anonymousReadPrefix == "")
    #expect(throws: UsageError.self) { try read("--allow-anonymous-reads") }
    #expect(throws: UsageError.self) {
      try read("--tokens-file", "t", "--anonymous-read-prefix", "a/")
    }
  }

  @Test(arguments: [
    "0.0.0.0:8080", ":8080", "10.0.0.1:80", "[::]:80", "example.com:80", "127.example.com:80",
  ])
  func publicAddressesNeedAuthenticationOrAnOptOut(_ address: String) throws {
    #expect(throws: UsageError.self) { try read("--address", address) }
    _ = try read("--address", address, "--allow-anonymous")
    _ = try read("--address", address, "--tokens-file", "/etc/tokens.json")
    _ = try read("--address", address, "--trust-header", "x-user")
  }

  @Test(arguments: ["127.0.0.1:0", "localhost:1", "[::1]:1", "127.1.2.3:1", "unix:/tmp/x"])
  func loopbackNeedsNoAuthentication(_ address: String) throws {
    #expect("\(try read("--address", address).address)" == address)
  }

  @Test func allErrorsAreReportedTogether() {
    #expect {
      try read(
        "--address", "x", "--store", "y", "--lameduck", "z", "--max-value-bytes", "0",
        "--trust-header", "a b", "--cors-origins", "example.com", "--max-connections", "none")
    } throws: { error in
      (error as? UsageError)?.errors.count == 7
    }
  }
}
