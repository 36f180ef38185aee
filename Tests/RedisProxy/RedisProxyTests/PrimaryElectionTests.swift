import NIOCore
import Testing

@testable import RedisTopology
@testable import RedisUpstream

@Suite struct PrimaryElectionTests {
  private let first: SocketAddress
  private let second: SocketAddress
  private let start = NIODeadline.uptimeNanoseconds(1)
  private let replica = ServerStatus(role: .replica)
  private let original = ServerStatus(role: .primary, replicationID: "a", connectedReplicas: 1)
  private let promoted = ServerStatus(
    role: .primary, replicationID: "b", previousReplicationID: "a")

  init() throws {
    first = try SocketAddress(ipAddress: "127.0.0.1", port: 1)
    second = try SocketAddress(ipAddress: "127.0.0.1", port: 2)
  }

  @Test(arguments: [false, true])
  func aPromotedReplicaWins(sawTheOriginal: Bool) {
    var election = PrimaryElection()
    if sawTheOriginal { election.update([first: original, second: replica], at: start) }
    election.update([first: original, second: promoted], at: start)
    #expect(election.primary == second)
    #expect(election.otherPrimaries == [first])
  }

  @Test(arguments: [
    ServerStatus(role: .primary, replicationID: "empty"),
    ServerStatus(
      role: .primary, replicationID: "snapshot", previousReplicationID: "a", hasReplicated: false),
    ServerStatus(role: .primary),
  ])
  func aSecondPrimaryThatWasNotPromotedLoses(other: ServerStatus) {
    var election = PrimaryElection()
    election.update([first: original, second: other], at: start)
    #expect(election.primary == first)
    #expect(!election.allows(second))
  }

  @Test func theFormerPrimaryStaysFencedThroughAShortOutage() {
    var election = PrimaryElection()
    election.update([first: original, second: promoted], at: start)
    election.update([first: original], at: start + .seconds(29))
    #expect(election.primary == second)
    #expect(!election.allows(first))
    election.update([first: original], at: start + .seconds(31))
    #expect(election.primary == first)
  }

  @Test func anAbortedFailoverReturnsToTheFormerPrimary() {
    var election = PrimaryElection()
    election.update([first: original, second: promoted], at: start)
    election.update([first: original, second: replica], at: start)
    #expect(election.primary == first)
  }

  @Test func twoAddressesOfOneServerAreOnePrimary() {
    var election = PrimaryElection()
    election.update([first: original, second: original], at: start)
    #expect(election.isConfirmed)
    #expect(election.otherPrimaries.isEmpty)
  }
}
