import Testing

@testable import Streaming

@Suite struct UnattendedStreamsTests {
  @Test func limitsStreamsPerUserAndInTotal() {
    let streams = UnattendedStreams(.init(total: 3, perUser: 2))
    let first = [streams.acquire("ada"), streams.acquire("ada"), streams.acquire("ada")]
    #expect(first == [true, true, false])
    let others = [streams.acquire("bob"), streams.acquire("cyd")]
    #expect(others == [true, false])
    streams.release("ada")
    let later = [streams.acquire("cyd"), streams.acquire("cyd")]
    #expect(later == [true, false])
    for user in ["ada", "bob", "cyd"] { streams.release(user) }
    #expect(streams.total == 0)
  }
}
