import Core
import Testing

@Suite struct AddressGuardTests {
  private func refusal(
    _ text: String, _ rules: AddressGuard = AddressGuard()
  ) throws -> AddressGuard.BlockedAddressError? {
    let address = try #require(IPAddress(text))
    do throws(AddressGuard.BlockedAddressError) {
      try rules.check(address)
      return nil
    } catch {
      #expect(error.address == address)
      return error
    }
  }

  @Test func additionalRangesCanBeBlocked() throws {
    let own = try AddressRange(#require(IPAddress("1.1.1.1")))
    let rules = AddressGuard().blocking([own], as: "this host")
    #expect(try refusal("1.1.1.1", rules)?.purpose == "this host")
    #expect(try refusal("::ffff:1.1.1.1", rules)?.purpose == "this host")
    #expect(try refusal("1.1.1.2", rules) == nil)
    let allowing = AddressGuard(allowed: [own]).blocking([own], as: "this host")
    #expect(try refusal("1.1.1.1", allowing) == nil)
  }

  @Test func listsInterfaceAddresses() throws {
    let loopback = try #require(IPAddress("127.0.0.1"))
    #expect(InterfaceAddresses.current().contains { $0.contains(loopback) })
  }

  @Test(arguments: [
    "1.1.1.1", "9.255.255.255", "11.0.0.0", "100.63.255.255", "100.128.0.0", "126.255.255.255",
    "128.0.0.1", "169.253.255.255", "169.255.0.0", "172.15.255.255", "172.32.0.0",
    "192.167.255.255", "192.169.0.0", "198.17.255.255", "198.20.0.0", "223.255.255.255",
    "2606:4700::1111", "2a00:1450:4001::200e", "2001:4860:4860::8888", "::ffff:1.1.1.1",
    "64:ff9b::8.8.8.8", "2002:0101:0101::1", "3ffe:ffff::",
  ])
  func publicAddressesPass(_ text: String) throws { #expect(try refusal(text) == nil) }

  @Test(arguments: [
    ("127.0.0.1", "this host"), ("127.255.255.254", "this host"), ("0.0.0.0", "this host"),
    ("0.1.2.3", "this host"), ("::", "this host"), ("::1", "this host"),
    ("10.0.0.1", "a private network"), ("172.16.0.1", "a private network"),
    ("172.31.255.255", "a private network"), ("192.168.1.1", "a private network"),
    ("fd00::1", "a private network"), ("fc00::", "a private network"),
    ("fd00:ec2::254", "a private network"), ("fec0::1", "a private network"),
    ("169.254.169.254", "a link-local network"), ("fe80::1", "a link-local network"),
    ("febf::1", "a link-local network"), ("100.100.100.200", "a cloud metadata endpoint"),
    ("168.63.129.16", "a cloud metadata endpoint"), ("100.64.0.1", "a carrier-grade NAT address"),
    ("100.127.255.255", "a carrier-grade NAT address"),
    ("192.0.0.192", "reserved for IETF protocols"),
    ("198.18.0.1", "reserved for benchmarking"), ("198.19.255.255", "reserved for benchmarking"),
    ("224.0.0.1", "a multicast group"), ("239.255.255.255", "a multicast group"),
    ("240.0.0.1", "reserved"), ("255.255.255.255", "reserved"), ("ff02::1", "a multicast group"),
    ("2001::1", "reserved for IETF protocols"), ("2001:db8::1", "reserved for documentation"),
    ("100::1", "a discard-only address"), ("4000::1", "not a global unicast address"),
    ("5f00::1", "not a global unicast address"), ("200::1", "not a global unicast address"),
    ("64:ff9b:1::a00:1", "a private network"),
  ])
  func nonPublicAddressesAreBlocked(_ text: String, _ purpose: String) throws {
    #expect(try refusal(text)?.purpose == purpose)
  }

  @Test(arguments: [
    "::ffff:127.0.0.1", "::ffff:7f00:1", "::127.0.0.1", "64:ff9b::127.0.0.1", "2002:7f00:1::",
    "2002:7f00:0001:ffff::1",
  ])
  func embeddedIPv4AddressesAreBlocked(_ text: String) throws {
    #expect(try refusal(text)?.purpose == "this host")
  }

  /// Other notations that some programs accept for addresses.
  @Test(arguments: [
    "2130706433", "0x7f000001", "127.1", "0177.0.0.1", "127.0.0.1.", " 127.0.0.1", "127.0.0.1 ",
    "[::1]", "::1%lo", "localhost", "", "1.2.3", "1.2.3.4.5", "256.0.0.1", ":", ":::", "1::2::3",
    "12345::", "127.0.0.1\u{0}", "١٢٧.0.0.1",
  ])
  func rejectsNonCanonicalNotations(_ text: String) { #expect(IPAddress(text) == nil) }

  @Test func allowedRangesPass() throws {
    let rules = AddressGuard(allowed: [
      try #require(AddressRange("10.1.0.0/16")), try #require(AddressRange("::1")),
    ])
    #expect(try refusal("10.1.255.1", rules) == nil)
    #expect(try refusal("::1", rules) == nil)
    #expect(try refusal("::ffff:10.1.2.3", rules) == nil)
    #expect(try refusal("10.2.0.1", rules)?.description == "10.2.0.1 is a private network")
    #expect(try refusal("127.0.0.1", AddressGuard(allowsAll: true)) == nil)
  }
}
