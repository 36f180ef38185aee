import Core
import Testing

@testable import CloudCredentials

@Suite("AWS: published signatures")
struct SignatureVectorTests {
  @Test("The classic suite", arguments: SignatureVector.classic)
  func classic(_ vector: SignatureVector) throws {
    let time = try #require(RFC3339Timestamp.seconds(parsing: "2015-08-30T12:36:00Z"))
    #expect(AWSTime.timestamp(time) == "20150830T123600Z")
    let signature = SignatureV4(
      accessKeyID: "AKIDEXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY",
      region: "us-east-1", service: "service", time: time)
    let authorization = signature.authorization(
      for: request(
        vector, [("Host", "example.amazonaws.com"), ("X-Amz-Date", "20150830T123600Z")]))
    #expect(
      authorization.hasPrefix(
        "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, "))
    #expect(authorization.hasSuffix("Signature=\(vector.signature)"))
  }

  @Test("The examples in the S3 documentation", arguments: SignatureVector.examples)
  func example(_ vector: SignatureVector) throws {
    let time = try #require(AWSTime.seconds(httpDate: "Fri, 24 May 2013 00:00:00 GMT"))
    let signature = SignatureV4(
      accessKeyID: "AKIAIOSFODNN7EXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
      region: "us-east-1", service: "s3", time: time)
    let authorization = signature.authorization(
      for: request(
        vector,
        [
          ("Host", "examplebucket.s3.amazonaws.com"), ("x-amz-content-sha256", vector.payloadHash),
          ("x-amz-date", signature.time),
        ]))
    #expect(authorization.hasSuffix("Signature=\(vector.signature)"))
  }

  private func request(
    _ vector: SignatureVector, _ headers: [(name: String, value: String)]
  ) -> SignatureV4.Request {
    SignatureV4.Request(
      method: vector.method, path: PercentEncoding.encode(vector.path, keepsSlash: true),
      query: SignatureV4.canonicalQuery(vector.query), headers: vector.headers + headers,
      payloadHash: vector.payloadHash)
  }
}
