import TestSupport
import Testing

@Suite struct LinearTimeTests {
  @Test func quadraticWorkIsRejected() async {
    await #expect(throws: LinearTime.Failure.self) {
      try await LinearTime.require("distinct numbers", from: 50) { count in
        Array(0..<count)
      } work: { numbers in
        let found = numbers.count { numbers.contains($0) }
        #expect(found == numbers.count)
      }
    }
  }
}
