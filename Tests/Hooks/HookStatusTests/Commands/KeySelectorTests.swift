import Coordination
import PodContract
import ServiceKit
import Testing

@testable import HookCommands
@testable import HookStatus
@testable import HookTestSupport

@Suite struct KeySelectorTests {
  @Test(arguments: [
    ("team-a/*", true), ("*/web", true), ("*", true), ("*a/w*b", true), ("team-a/web*", true),
    ("*team-a/web", true), ("t*a*b", true), ("team-b/*", false), ("*/we", false),
    ("team-a*x", false),
    ("*webx", false),
  ])
  func asteriskMatchesAnyText(pattern: String, isWanted: Bool) throws {
    let wanted = KeySelector.argument(pattern)
    #expect(wanted.contains(NamespacedKey(namespace: "team-a", key: "web")) == isWanted)
  }

  @Test func keyWithoutAnAsteriskIsExact() throws {
    let key = NamespacedKey(namespace: "team-a", key: "web/1")
    guard case .one(key) = try StatusOptions.read(["team-a/web/1"]).selector else {
      Issue.record("not one key")
      return
    }
    guard case .all = try StatusOptions.read([]).selector else {
      Issue.record("not all keys")
      return
    }
    #expect(try StatusOptions.faults(["web"]).map(\.option) == ["KEY"])
  }
}
