import Core
import Testing

@testable import Gateway

@Suite struct RequestBodyLimitsTests {
  @Test func limitsAllBodiesTogether() {
    let budget = RequestBodyLimits(maximumBytes: 0, totalBytes: 100).budget
    let first = budget.makeReservation()
    let second = budget.makeReservation()
    #expect(first.add(60) && second.add(30))
    #expect(!second.add(11))
    #expect(budget.used == 90)
    #expect(second.canAdd(10) && !second.canAdd(11))
    #expect(second.add(10))
    #expect(budget.used == 100)
  }

  @Test func oneUserGetsAtMostHalf() {
    let budget = RequestBodyLimits(maximumBytes: 0, totalBytes: 100).budget
    do {
      let first = budget.makeReservation(owner: "ada")
      let second = budget.makeReservation(owner: "ada")
      #expect(first.add(30) && second.add(20) && !second.add(1) && !first.canAdd(1))
      let other = budget.makeReservation(owner: "bob")
      #expect(other.add(50))
      withExtendedLifetime((first, second, other)) {}
    }
    #expect(budget.used == 0)
    // One body of the maximum size always fits.
    let large = RequestBodyLimits(maximumBytes: 80, totalBytes: 100).budget.makeReservation(
      owner: "ada")
    #expect(large.add(80) && !large.add(1))
  }

  @Test func deallocationReleasesTheBytes() {
    let budget = RequestBodyLimits(maximumBytes: 0, totalBytes: 100).budget
    do {
      let reservation = budget.makeReservation()
      #expect(reservation.add(40) && reservation.add(60) && !reservation.add(1))
      withExtendedLifetime(reservation) {}
    }
    #expect(budget.used == 0)
  }

  @Test func concurrentReservationsAreAllReleased() async {
    let budget = RequestBodyLimits(maximumBytes: 0, totalBytes: 1000).budget
    await withDiscardingTaskGroup { group in
      for _ in 0..<100 {
        group.addTask {
          for _ in 0..<100 {
            let reservation = budget.makeReservation()
            var own = 0
            while reservation.add(7) { own += 7 }
            let together = withExtendedLifetime(reservation) { budget.used }
            #expect((own...1000).contains(together))
          }
        }
      }
    }
    #expect(budget.used == 0)
  }
}
