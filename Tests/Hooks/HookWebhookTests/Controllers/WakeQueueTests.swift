import Kubernetes
import PodContract
import Testing

@testable import HookWebhook

@Suite("Waking refused controllers")
struct WakeQueueTests {
  private let key = NamespacedKey(namespace: "demo", key: "k")

  private func job(_ name: String) -> ControllerReference {
    ControllerReference(kind: "Job", namespace: "demo", name: name)
  }

  @Test func eachVacancyGoesToTheControllerThatWasRefusedFirst() {
    var queue = WakeQueue()
    for (second, name) in ["c", "a", "b", "c"].enumerated() {
      queue.add(job(name), for: key, wantsKey: true, delay: .seconds(1), now: .seconds(second))
    }
    let due = queue.due(for: key, vacancies: 2, now: .seconds(4))
    #expect(due.map(\.controller.name) == ["c", "a"])
  }

  @Test func onlyARefusalForLackOfRoomIsDemand() {
    var queue = WakeQueue()
    queue.add(job("a"), for: key, wantsKey: false, delay: .zero, now: .zero)
    var notices = [queue.takeNotice(for: key, now: .zero)]
    queue.add(job("a"), for: key, wantsKey: true, delay: .zero, now: .zero)
    notices += [0, 4, 5].map { queue.takeNotice(for: key, now: .seconds($0)) }
    #expect(notices == [false, true, false, true])
  }

  @Test(arguments: [(true, 1200), (false, 60)])
  func anEntryExpires(canBeWoken: Bool, lifetime: Int) {
    var queue = WakeQueue()
    queue.add(job("a"), for: key, wantsKey: true, delay: .zero, now: .zero)
    queue.update(job("a"), for: key) { $0.canBeWoken = canBeWoken }
    let keys = [lifetime - 1, lifetime].map { queue.takeKeys(1, now: .seconds($0)) }
    #expect(keys == [[key], []])
  }

  /// A quota, for example, keeps the controller from creating its Pods.
  @Test func wakesThatDoNotHelpSlowDownAndEnd() {
    var queue = WakeQueue()
    queue.add(job("a"), for: key, wantsKey: false, delay: .zero, now: .zero)
    var wakes: [Int] = []
    for second in 0..<3600 {
      let now = Duration.seconds(second)
      guard queue.takeKeys(1, now: now) == [key],
        !queue.due(for: key, vacancies: 0, now: now).isEmpty
      else { continue }
      queue.update(job("a"), for: key) { entry in
        entry.beginVisit(isFree: false, now: now)
        if entry.takeWake(isFree: false, admitsWaiters: true, now: now) { wakes.append(second) }
      }
    }
    #expect(wakes.prefix(3) == [0, 2, 4])
    #expect(Set(zip(wakes.dropFirst(), wakes).filter { $1 >= 80 }.map { $0 - $1 }) == [8])
    #expect(wakes.allSatisfy { $0 < 1200 })
  }

  @Test func aFullNamespaceDoesNotKeepOthersOut() {
    var queue = WakeQueue()
    for number in 0..<3000 {
      queue.add(job("\(number)"), for: key, wantsKey: true, delay: .zero, now: .zero)
    }
    let other = ControllerReference(kind: "Job", namespace: "other", name: "a")
    queue.add(other, for: key, wantsKey: true, delay: .zero, now: .zero)
    #expect(queue.refused.count == 2001)
  }
}
