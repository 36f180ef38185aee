import Testing

@testable import ObjectStore

@Suite("S3: endpoints")
struct S3EndpointTests {
  @Test("The default host is in the region's partition")
  func partition() throws {
    let endpoint = try S3Endpoint(S3Configuration(bucket: "values"), region: "eusc-de-east-1")
    #expect(endpoint.host == "values.s3.eusc-de-east-1.amazonaws.eu")
  }

  @Test(
    "Only Amazon S3 itself is trusted without a probe",
    arguments: [
      ("s3.eu-west-1.amazonaws.com", true), ("s3.cn-north-1.amazonaws.com.cn", true),
      ("minio-123.eu-west-1.elb.amazonaws.com", false), ("s3.example.com", false),
    ])
  func amazon(host: String, isAmazon: Bool) throws {
    var configuration = S3Configuration(bucket: "values")
    configuration.endpoint = "https://\(host)"
    #expect(try S3Endpoint(configuration, region: "eu-west-1").isAmazon == isAmazon)
  }
}
