import Testing

@testable import Gateway

@Suite struct UnattendedStreamsTests {
  @Test func eachUserHasSomeOfThem() {
    let streams = UnattendedStreams(.init(total: 3, ofOneUser: 2))
    let first = [streams.begin("ada"), streams.begin("ada"), streams.begin("ada")]
    #expect(first == [true, true, false])
    let others = [streams.begin("bob"), streams.begin("cyd")]
    #expect(others == [true, false])
    streams.end("ada")
    let later = [streams.begin("cyd"), streams.begin("cyd")]
    #expect(later == [true, false])
    for user in ["ada", "bob", "cyd"] { streams.end(user) }
    #expect(streams.total == 0)
  }

  @Test func aStreamThatIsOverCountsNoMore() {
    let feed = LiveFeed()
    feed.finish()
    let mayGoOn = feed.leave {
      Issue.record("it is not asked")
      return false
    }
    #expect(mayGoOn)
    #expect(!feed.wasUnattended)
  }
}
