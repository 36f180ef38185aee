import Coordination
import ServiceKit
import Testing

@testable import PodHook

@Suite struct KeySelectorTests {
  @Test(arguments: [
    ("team-a/*", true), ("*/web", true), ("*", true), ("*a/w*b", true), ("team-a/web*", true),
    ("*team-a/web", true), ("t*a*b", true), ("team-b/*", false), ("*/we", false),
    ("team-a*x", false),
    ("*webx", false),
  ])
  func asteriskMatchesAnyText(pattern: String, isWanted: Bool) throws {
    var reader = OptionReader(environment: [:])
    let wanted = KeySelector.read(pattern, &reader)
    try reader.finish()
    #expect(wanted.contains(NamespacedKey(namespace: "team-a", key: "web")) == isWanted)
  }

  @Test func keyWithoutAnAsteriskIsExact() throws {
    var reader = OptionReader(environment: [:])
    let key = NamespacedKey(namespace: "team-a", key: "web/1")
    guard case .one(key) = KeySelector.read("team-a/web/1", &reader) else {
      Issue.record("not one key")
      return
    }
    guard case .all = KeySelector.read(nil, &reader) else {
      Issue.record("not all keys")
      return
    }
    try reader.finish()
    _ = KeySelector.read("web", &reader)
    #expect(throws: UsageError.self) { try reader.finish() }
  }
}
