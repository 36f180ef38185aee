import TestSupport
import Testing

@Suite struct LinearTimeTests {
  @Test func quadraticWorkIsRejected() async {
    await #expect(throws: LinearTime.Failure.self) {
      try await LinearTime.require("distinct numbers", from: 150) { count in
        Array(0..<count)
      } work: { numbers in
        // An expectation here would cost as much as the small input, and hide the growth.
        _ = numbers.count { numbers.contains($0) }
      }
    }
  }
}
