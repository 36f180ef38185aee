import LLMProtocols
import TestSupport
import Testing

@testable import Providers

@Suite struct LearnedQuirksTests {
  private let base = ProviderProfile.generic.quirks
  private let other = ProviderProfile.all[0].quirks

  @Test func anEntryExpiresEvenIfItIsUpdated() {
    let time = ManualTime()
    let learned = LearnedQuirks(base: base, time: time)
    for expected in [other, base] {
      learned.remember(other, for: "a", account: "ada")
      time.advance(by: LearnedQuirks.lifetime / 2)
      #expect(learned.quirks(for: "a", account: "ada") == expected)
      #expect(learned.quirks(for: "b", account: "ada") == base)
    }
  }

  @Test func theOldestEntryMakesRoom() {
    let time = ManualTime()
    let learned = LearnedQuirks(base: base, time: time)
    for number in 0...LearnedQuirks.maximumEntries {
      learned.remember(other, for: "\(number)", account: "ada")
      time.advance(by: .milliseconds(1))
    }
    #expect(learned.quirks(for: "0", account: "ada") == base)
    #expect(learned.quirks(for: "1", account: "ada") == other)
  }
}
