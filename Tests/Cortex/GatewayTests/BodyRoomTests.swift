import Testing

@testable import Gateway

@Suite struct BodyRoomTests {
  @Test func bodiesTogetherHaveALimit() {
    let room = BodyRoom(limit: 100)
    let first = HeldBody(in: room)
    let second = HeldBody(in: room)
    #expect(first.add(60) && second.add(30))
    #expect(!second.add(11))
    #expect(room.held == 90)
    #expect(second.hasRoom(for: 10) && !second.hasRoom(for: 11))
    #expect(second.add(10))
    #expect(room.held == 100)
  }

  @Test func oneUserGetsHalfOfItAtTheMost() {
    let room = BodyRoom(limit: 100)
    do {
      let first = HeldBody(in: room, of: "ada")
      let second = HeldBody(in: room, of: "ada")
      #expect(first.add(30) && second.add(20) && !second.add(1) && !first.hasRoom(for: 1))
      let other = HeldBody(in: room, of: "bob")
      #expect(other.add(50))
      withExtendedLifetime((first, second, other)) {}
    }
    #expect(room.held == 0)
    // But a body that is allowed is.
    let large = HeldBody(in: BodyRoom(limit: 100, largest: 80), of: "ada")
    #expect(large.add(80) && !large.add(1))
  }

  @Test func whatIsForgottenMakesRoom() {
    let room = BodyRoom(limit: 100)
    do {
      let held = HeldBody(in: room)
      #expect(held.add(40) && held.add(60) && !held.add(1))
      withExtendedLifetime(held) {}
    }
    #expect(room.held == 0)
  }

  @Test func noneIsLostAmongMany() async {
    let room = BodyRoom(limit: 1000)
    await withDiscardingTaskGroup { group in
      for _ in 0..<100 {
        group.addTask {
          for _ in 0..<100 {
            let held = HeldBody(in: room)
            var own = 0
            while held.add(7) { own += 7 }
            let together = withExtendedLifetime(held) { room.held }
            #expect((own...1000).contains(together))
          }
        }
      }
    }
    #expect(room.held == 0)
  }
}
