import GrantFile
import TestSupport
import Testing

@Suite struct LocalGrantTests {
  private static let grants = [
    LocalGrant(term: 0),
    LocalGrant(term: .max, fencingToken: .max),
    LocalGrant(term: 7, deadlines: .init(stop: .zero, kill: .zero)),
    LocalGrant(
      term: 7, fencingToken: 8, deadlines: .init(stop: .milliseconds(1500), kill: .seconds(1 << 40))
    ),
  ]

  @Test(arguments: grants) func roundTrips(grant: LocalGrant) {
    #expect(LocalGrant(parsing: grant.encoded) == grant)
  }

  @Test(arguments: grants) func rejectsEveryTruncation(grant: LocalGrant) {
    for length in 0..<grant.encoded.count {
      #expect(LocalGrant(parsing: Array(grant.encoded.prefix(length))) == nil)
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
    let grant = LocalGrant(
      term: 1, deadlines: .init(stop: .microseconds(1999), kill: .microseconds(2999)))
    #expect(String(decoding: grant.encoded, as: UTF8.self) == "v1 1 - 1 2\n")
  }

  @Test func isValidUntilTheStopDeadline() {
    let grant = LocalGrant(term: 1, deadlines: .init(stop: .seconds(2), kill: .seconds(3)))
    #expect(grant.isValid(at: .milliseconds(1999)))
    #expect(!grant.isValid(at: .seconds(2)))
    #expect(LocalGrant(term: 1).isValid(at: .seconds(1 << 40)))
  }

  @Test func aMutatedLineIsRejectedOrRoundTrips() {
    var random = SeededRandom(seed: 1)
    let alphabet = Array("0159 -+\nv".utf8) + [0, 0xff]
    var accepted = 0
    for round in 0..<5000 {
      var bytes = Self.grants[round % Self.grants.count].encoded
      for _ in 0...(round % 3) {
        let index = Int.random(in: bytes.indices, using: &random)
        let replacement = alphabet.shuffled(using: &random).prefix(
          .random(in: 0...2, using: &random))
        bytes.replaceSubrange(index...index, with: replacement)
      }
      guard let grant = LocalGrant(parsing: bytes) else { continue }
      accepted += 1
      #expect(LocalGrant(parsing: grant.encoded) == grant)
    }
    #expect(accepted > 0)
  }
}
