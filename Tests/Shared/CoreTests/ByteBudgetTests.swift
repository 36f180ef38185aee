import Core
import Testing

struct ByteBudgetTests {
  @Test func reservationsShareTheLimit() {
    let budget = ByteBudget(limit: 10)
    let (first, second) = (budget.makeReservation(), budget.makeReservation())
    #expect(first.add(6))
    #expect(!second.canAdd(5) && !second.add(5) && !second.add(.max))
    #expect(first.resize(to: 5) && second.add(5))
    withExtendedLifetime((first, second)) { #expect(budget.used == 10) }
  }

  @Test func deallocationReleasesTheBytes() {
    let budget = ByteBudget(limit: 10, limitPerOwner: 10)
    for _ in 0..<3 { #expect(budget.makeReservation(owner: "alice").add(10)) }
    #expect(budget.used == 0)
  }

  @Test func oneOwnerCannotTakeTheWholeBudget() {
    let budget = ByteBudget(limit: 10, limitPerOwner: 5)
    let held = budget.makeReservation(owner: "alice")
    #expect(held.add(5))
    withExtendedLifetime(held) {
      #expect(!budget.makeReservation(owner: "alice").add(1))
      #expect(budget.makeReservation(owner: "bob").add(5))
    }
  }
}
