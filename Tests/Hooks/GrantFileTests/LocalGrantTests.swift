import GrantFile
import TestSupport
import Testing

@Suite struct LocalGrantTests {
  private static let leases = [
    LocalGrant(term: 0),
    LocalGrant(term: .max, fencingToken: .max),
    LocalGrant(term: 7, deadlines: .init(stop: .zero, kill: .zero)),
    LocalGrant(
      term: 7, fencingToken: 8, deadlines: .init(stop: .milliseconds(1500), kill: .seconds(1 << 40))
    ),
  ]

  @Test(arguments: leases) func roundTrips(lease: LocalGrant) {
    #expect(LocalGrant(parsing: lease.encoded) == lease)
  }

  @Test(arguments: leases) func rejectsEveryTruncation(lease: LocalGrant) {
    for length in 0..<lease.encoded.count {
      #expect(LocalGrant(parsing: Array(lease.encoded.prefix(length))) == nil)
    }
  }

  @Test(arguments: [
    "v2 1 - - -\n", "v1 - - - -\n", "v1 1 - 5 -\n", "v1 1 - - 5\n", "v1 1 - 6 5\n",
    "v1 1 - - - -\n",
    "v1 1  - -\n", "v1 1 x - -\n", "v1 18446744073709551616 - - -\n", "v1 1 - - -\n\n",
  ])
  func rejectsMalformedLines(line: String) {
    #expect(LocalGrant(parsing: Array(line.utf8)) == nil)
  }

  @Test func roundsDeadlinesDown() {
    let lease = LocalGrant(
      term: 1, deadlines: .init(stop: .microseconds(1999), kill: .microseconds(2999)))
    #expect(String(decoding: lease.encoded, as: UTF8.self) == "v1 1 - 1 2\n")
  }

  @Test func isValidUntilTheStopDeadline() {
    let lease = LocalGrant(term: 1, deadlines: .init(stop: .seconds(2), kill: .seconds(3)))
    #expect(lease.isValid(at: .milliseconds(1999)))
    #expect(!lease.isValid(at: .seconds(2)))
    #expect(LocalGrant(term: 1).isValid(at: .seconds(1 << 40)))
  }

  @Test func aMutatedLineIsRejectedOrRoundTrips() {
    var random = SeededRandom(seed: 1)
    let alphabet = Array("0159 -+\nv".utf8) + [0, 0xff]
    var accepted = 0
    for round in 0..<5000 {
      var bytes = Self.leases[round % Self.leases.count].encoded
      for _ in 0...(round % 3) {
        let index = Int.random(in: bytes.indices, using: &random)
        let replacement = alphabet.shuffled(using: &random).prefix(
          .random(in: 0...2, using: &random))
        bytes.replaceSubrange(index...index, with: replacement)
      }
      guard let lease = LocalGrant(parsing: bytes) else { continue }
      accepted += 1
      #expect(LocalGrant(parsing: lease.encoded) == lease)
    }
    #expect(accepted > 0)
  }
}
