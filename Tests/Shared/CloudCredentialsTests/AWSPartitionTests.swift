import CloudCredentials
import Testing

@Suite struct AWSPartitionTests {
  @Test(arguments: [
    ("us-east-1", "amazonaws.com"), ("us-gov-west-1", "amazonaws.com"),
    ("cn-north-1", "amazonaws.com.cn"), ("eusc-de-east-1", "amazonaws.eu"),
    ("us-iso-east-1", "c2s.ic.gov"), ("us-isob-east-1", "sc2s.sgov.gov"),
  ])
  func aRegionHasItsHostsInItsPartition(region: String, domain: String) {
    let host = AWSPartition.host(of: "s3", region: region)
    #expect(host == "s3.\(region).\(domain)")
    #expect(AWSPartition(host: host) == AWSPartition(region: region))
  }

  @Test(arguments: ["notamazonaws.com", "s3.amazonaws.com.example", "localhost"])
  func otherHostsAreInNoPartition(host: String) { #expect(AWSPartition(host: host) == nil) }
}
