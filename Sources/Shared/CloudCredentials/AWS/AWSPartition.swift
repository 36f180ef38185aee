/// A group of AWS regions with accounts and host names of its own.
///
/// The domains are those of `partitions.json` in the AWS SDKs.
package struct AWSPartition: Sendable, Hashable {
  /// The DNS suffix of the services, such as `amazonaws.com`.
  package let domain: String
  /// The DNS suffix of the services that also have IPv6 addresses, such as `api.aws`.
  package let dualStackDomain: String

  /// The commercial regions, and GovCloud, which has the same domains.
  package static let standard = AWSPartition("amazonaws.com", "api.aws")

  /// The other partitions, by the beginning of their regions' names.
  private static let others = [
    "cn-": AWSPartition("amazonaws.com.cn", "api.amazonwebservices.com.cn"),
    "eusc-": AWSPartition("amazonaws.eu", "api.amazonwebservices.eu"),
    "us-iso-": AWSPartition("c2s.ic.gov", "api.aws.ic.gov"),
    "us-isob-": AWSPartition("sc2s.sgov.gov", "api.aws.scloud"),
    "eu-isoe-": AWSPartition("cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"),
    "us-isof-": AWSPartition("csp.hci.ic.gov", "api.aws.hci.ic.gov"),
  ]

  private init(_ domain: String, _ dualStackDomain: String) {
    self.domain = domain
    self.dualStackDomain = dualStackDomain
  }

  package init(region: String) {
    self = Self.others.first { region.hasPrefix($0.key) }?.value ?? .standard
  }

  /// Returns the partition whose domains hold a host, or nil if there is none.
  ///
  /// Customers have hosts there too, such as those of their load balancers.
  package init?(host: String) {
    let host = host.lowercased()
    let partition = ([.standard] + Self.others.values).first { (partition: AWSPartition) in
      host.hasSuffix(".\(partition.domain)") || host.hasSuffix(".\(partition.dualStackDomain)")
    }
    guard let partition else { return nil }
    self = partition
  }

  /// Returns the host of a service in a region, such as `sts.cn-north-1.amazonaws.com.cn`.
  package static func host(of service: String, region: String) -> String {
    "\(service).\(region).\(AWSPartition(region: region).domain)"
  }
}
