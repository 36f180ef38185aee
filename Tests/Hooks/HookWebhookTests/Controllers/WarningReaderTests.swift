import Core
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct WarningReaderTests {
  private func lookup(_ uid: String, _ kind: Lookup.WarningKind = .creation, since: Int = 0)
    -> Lookup
  {
    .warning(ObjectReference(namespace: "demo", name: uid, uid: uid), kind, since: since)
  }

  @Test func oneListAnswersEachLookupWithItsLastEvent() {
    let expected: [Lookup: Lookup.Answer] = [
      lookup("a"): .message("latest"), lookup("a", since: 3000): .no, lookup("c"): .no,
      lookup("b", .scheduling): .message("no node"), lookup("b", .startup): .message("no image"),
    ]
    var search = WarningSearch(Set(expected.keys))
    for (uid, reason, message, second) in [
      ("a", "FailedCreate", "latest", 2), ("a", "FailedCreate", "earlier", 1),
      ("b", "Failed", "no image", 1), ("b", "FailedScheduling", "no node", 2),
      ("b", "Unhealthy", "a probe", 3), ("other", "FailedCreate", "unasked", 4),
    ] {
      let time = "1970-01-01T00:00:0\(second)Z"
      search.add(
        WarningEvent(objectUID: uid, reason: reason, reporter: "", message: message, time: time))
    }
    #expect(search.answers == expected)
    #expect(search.onlyUID == nil)
  }

  @Test(arguments: [nil, "variant"], ["StoreUnreachable", "NodeUnreachable", "FutureReason"])
  func noPlannerGetsAnEventOfAHook(variant: String?, reason: String) {
    let (planner, report) = (lookup("a", .startup), lookup("a", .startupOrSidecar))
    var search = WarningSearch([planner, report])
    let hook = HookIdentity.exactlyOne(variant: variant).eventReporter
    for (reporter, reason) in [("kubelet", "Failed"), (hook, reason)] {
      search.add(
        WarningEvent(objectUID: "a", reason: reason, reporter: reporter, message: reason, time: nil)
      )
    }
    let quoted = reason == "StoreUnreachable" ? reason : "Failed"
    #expect(search.answers == [planner: .message("Failed"), report: .message(quoted)])
  }

  @Test func theKeysOfANamespaceShareOneListAndThenPause() async {
    let time = ManualTime()
    let reader = WarningReader(time: time)
    let lists = Observed<[Int]>([])
    let answers = Observed<[Lookup.Answer]>([])
    func answer(in namespace: String = "demo") async -> Duration? {
      await reader.answer(in: namespace) { lookups, _ in
        lists.update { $0.append(lookups.count) }
        return [:]
      } finish: { _, _, answer in
        answers.update { $0.append(answer) }
      }
    }
    func ask(_ name: String, in namespace: String = "demo") {
      reader.add(lookup(name), in: namespace, for: NamespacedKey(namespace: namespace, key: name))
    }
    for number in 1...400 { ask("key-\(number)") }
    let resumesAt = time.now + .seconds(10)
    #expect(await answer() == resumesAt)
    #expect(answers.current == Array(repeating: .unknown, count: 400))
    ask("late")
    ask("later")
    ask("other", in: "lab")
    #expect(await answer() == resumesAt)
    _ = await answer(in: "lab")
    #expect(lists.current == [400, 1])
    time.advance(by: .seconds(10))
    _ = await answer()
    #expect(lists.current == [400, 1, 2])
  }
}
