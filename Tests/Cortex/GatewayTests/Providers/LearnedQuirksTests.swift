import LLMProtocols
import Synchronization
import Testing

@testable import Gateway

@Suite struct LearnedQuirksTests {
  private let base = ProviderProfile.generic.quirks
  private let other = ProviderProfile.all[0].quirks

  @Test func anEntryExpiresEvenIfItIsUpdated() {
    let time = Mutex(ContinuousClock.now)
    let learned = LearnedQuirks(base: base) { time.withLock { $0 } }
    for expected in [other, base] {
      learned.remember(other, for: "a", account: "ada")
      time.withLock { $0 += LearnedQuirks.lifetime / 2 }
      #expect(learned.quirks(for: "a", account: "ada") == expected)
      #expect(learned.quirks(for: "b", account: "ada") == base)
    }
  }

  @Test func theOldestEntryMakesRoom() {
    let time = Mutex(ContinuousClock.now)
    let learned = LearnedQuirks(base: base) { time.withLock { $0 } }
    for number in 0...LearnedQuirks.maximumEntries {
      learned.remember(other, for: "\(number)", account: "ada")
      time.withLock { $0 += .milliseconds(1) }
    }
    #expect(learned.quirks(for: "0", account: "ada") == base)
    #expect(learned.quirks(for: "1", account: "ada") == other)
  }
}
