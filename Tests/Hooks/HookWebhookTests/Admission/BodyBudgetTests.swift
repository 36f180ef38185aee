import Core
import Testing

@testable import HookAdmission

@Suite struct BodyBudgetTests {
  @Test func largeRequestsOfSomeNamespacesLeaveRoomForAnOrdinaryOne() {
    let budget = BodyBudget()
    var held: [ByteBudget.Reservation] = []
    for namespace in ["a", "b", "c", "d"] {
      while let next = budget.reserve(64 << 10, forNamespace: namespace) { held.append(next) }
    }
    #expect(budget.reserve(100_000, forNamespace: "e") != nil)
    #expect(budget.reserve(1 << 20, forNamespace: "e") == nil)
    for reservation in held { reservation.resize(to: 0) }
    #expect(budget.reserve(1 << 20, forNamespace: "e") != nil)
  }
}
