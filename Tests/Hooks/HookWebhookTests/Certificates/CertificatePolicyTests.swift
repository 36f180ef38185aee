import FoundationEssentials
import Logging
import NIOCore
import NIOEmbedded
import NIOSSL
import ServiceKit
import TLS
import Testing
import X509

@testable import HookWebhook

@Suite struct CertificatePolicyTests {
  private static let day: TimeInterval = 86_400
  private let policy = CertificatePolicy(
    service: "hook", namespace: "system", authorityLifetime: 3650 * day, leafLifetime: 90 * day)
  /// BoringSSL reads the real clock, so injected times are relative to it.
  private let today = Date(timeIntervalSince1970: Date.now.timeIntervalSince1970.rounded(.down))

  /// Returns the Secret's contents after one pass of a replica, `days` from today.
  private func pass(
    _ stored: CertificateSet?, remembered: CertificateSet? = nil,
    _ request: CertificatePolicy.Request? = nil, days: Double = 0
  ) throws -> CertificateSet {
    let now = today + days * Self.day
    guard
      let change = policy.change(stored: stored, remembered: remembered, request: request, now: now)
    else { return try #require(stored) }
    let set = try CertificateSet(data: policy.apply(change, now: now).data())
    #expect(policy.change(stored: set, remembered: set, request: nil, now: now) == nil)
    return set
  }

  /// Whether a NIOSSL client with the bundle of `client` completes a handshake with `server`.
  private func accepts(
    _ client: CertificateSet, _ server: CertificateSet, name: String = "hook.system.svc"
  ) throws -> Bool {
    let certificates = ServingCertificates(
      metrics: PrometheusRegistry(), logger: Logger(label: "test"))
    try certificates.use(chain: server.chain(), key: server.leafKey(), trustBundle: nil)
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.trustRoots = .certificates(
      try NIOSSLCertificate.fromPEMBytes(Array(client.trustBundle().utf8)))
    var serverTLS = try certificates.serverConfiguration()
    // Loading the system's CAs is slow.
    serverTLS.trustRoots = .certificates([])
    let loop = EmbeddedEventLoop()
    let clientChannel = EmbeddedChannel(
      handler: try NIOSSLClientHandler(
        context: NIOSSLContext(configuration: tls), serverHostname: name), loop: loop)
    let serverChannel = EmbeddedChannel(
      handler: NIOSSLServerHandler(context: try NIOSSLContext(configuration: serverTLS)), loop: loop
    )
    for channel in [serverChannel, clientChannel] {
      channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
    }
    clientChannel.writeAndFlush(ByteBuffer(string: "hello"), promise: nil)
    do {
      for (from, to) in repeatElement(
        [(clientChannel, serverChannel), (serverChannel, clientChannel)], count: 4
      ).joined() {
        loop.run()
        while let bytes = try from.readOutbound(as: ByteBuffer.self) { try to.writeInbound(bytes) }
      }
    } catch is NIOSSLError, is NIOSSLExtraError {
      return false
    }
    return try serverChannel.readInbound(as: ByteBuffer.self) == ByteBuffer(string: "hello")
  }

  @Test func theLeafHasTheNamesOfTheServiceAndToleratesClockSkew() throws {
    let set = try pass(nil, days: 0.04)
    for name in ["hook", "hook.system", "hook.system.svc", "hook.system.svc.cluster.local"] {
      #expect(try accepts(set, set, name: name))
    }
    #expect(try !accepts(set, set, name: "hook.other.svc"))
    #expect(try !accepts(pass(nil), set))
  }

  @Test func theLeafIsRenewedWithAThirdLeft() throws {
    let first = try pass(nil)
    #expect(try pass(first, days: 60) == first)
    let second = try pass(first, days: 61)
    #expect(second.authority == first.authority && second.leaf.key != first.leaf.key)
    #expect(second.leaf.certificate.notValidAfter == today + 151 * Self.day)
  }

  @Test func aSecretFromAnotherNamespaceGetsANewLeaf() throws {
    let other = CertificatePolicy(
      service: "hook", namespace: "other", authorityLifetime: policy.authorityLifetime,
      leafLifetime: policy.leafLifetime)
    let copied = try other.apply(.create, now: today)
    #expect(try accepts(copied, pass(copied)))
  }

  @Test func theCAIsReplacedWithAYearLeftAndDroppedWhenNothingNeedsIt() throws {
    let old = try pass(pass(nil, days: -3286), days: -1)
    #expect(old.crossCertificates.isEmpty)
    let new = try pass(old)
    #expect(new.authority != old.authority)
    #expect(try accepts(old, new) && accepts(new, old))
    let lastLeafValid = try pass(new, days: 88)
    #expect(lastLeafValid.previousAuthorities.map(\.certificate) == [old.authority.certificate])
    #expect(try pass(lastLeafValid, days: 89).previousAuthorities.isEmpty)
    let oldCAValid = try pass(new, days: 363)
    #expect(oldCAValid.crossCertificates.count == 1)
    #expect(try pass(oldCAValid, days: 364).crossCertificates.isEmpty)
  }

  @Test func anExpiredCAIsReplacedWithoutCrossSigning() throws {
    let set = try pass(pass(nil, days: -4000))
    #expect(set.crossCertificates.isEmpty && set.previousAuthorities.isEmpty)
    #expect(try accepts(set, set))
  }

  @Test func everyBundleAcceptsEveryReplicaForEightRotations() throws {
    var sets = [try pass(nil)]
    for index in 0..<CertificatePolicy.historyLimit {
      let last = sets[index]
      sets.append(try index.isMultiple(of: 2) ? pass(last, .now) : pass(nil, remembered: last))
    }
    for client in sets.indices {
      for server in sets.indices {
        #expect(try accepts(sets[client], sets[server]), "bundle \(client), leaf \(server)")
      }
    }
    let ninth = try pass(sets.last, .now)
    #expect(ninth.crossCertificates.count == 8 && ninth.previousAuthorities.count == 8)
    #expect(try accepts(sets[1], ninth) && !accepts(sets[0], ninth))
  }

  @Test func aReplicaThatMissedARotationCanRecreateTheSecret() throws {
    let first = try pass(nil)
    let missed = try pass(first, .now)
    let recreated = try pass(nil, remembered: first)
    #expect(try accepts(missed, recreated) && accepts(recreated, missed))
  }

  @Test func aCAThatANewReplicaCreatedIsCrossSignedLater() throws {
    let first = try pass(nil)
    let second = try pass(first, .now)
    let unrelated = try pass(nil)
    let linked = try pass(unrelated, remembered: second)
    for other in [first, second, unrelated] {
      #expect(try accepts(other, linked) && accepts(linked, other))
    }
  }

  @Test func revocationRejectsOldLeavesAfterADelayAndKeepsOldBundlesWorking() throws {
    let first = try pass(nil)
    let second = try pass(first, .now)
    let revoking = try pass(second, .revoke)
    #expect(try accepts(revoking, second))
    let revoked = try pass(revoking, days: 61 / Self.day)
    for leaked in [first, second] {
      #expect(try accepts(leaked, revoked) && !accepts(revoked, leaked))
    }
  }

  @Test(arguments: ["ca.crt", "ca.key", "ca.json", "tls.crt", "tls.key"])
  func damagedDataIsRejected(key: String) throws {
    let data = try pass(pass(nil), .now).data()
    let foreign = try pass(nil).data()
    let text = try #require(data[key])
    for value in [nil, "", "nonsense", String(text.prefix(min(200, text.count - 1))), foreign[key]]
    {
      var damaged = data
      damaged[key] = value
      #expect(throws: CertificateSet.Invalid.self) { try CertificateSet(data: damaged) }
    }
  }

  @Test func aLeafOfAnotherCAIsRejected() throws {
    var set = try pass(nil)
    set.leaf = try pass(nil).leaf
    #expect(throws: CertificateSet.Invalid(reason: "tls.crt is not a chain that ca.crt has signed"))
    { try CertificateSet(data: set.data()) }
  }
}
