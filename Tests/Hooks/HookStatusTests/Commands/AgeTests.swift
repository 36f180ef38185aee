import Testing

@testable import HookCommands
@testable import HookStatus

@Suite struct AgeTests {
  @Test(arguments: [
    (-5, "0s"), (0, "0s"), (119, "119s"), (120, "2m"), (121, "2m1s"), (599, "9m59s"),
    (600, "10m"), (10_799, "179m"), (10_800, "3h"), (11_460, "3h11m"), (28_800, "8h"),
    (172_799, "47h"), (172_800, "2d"), (180_000, "2d2h"), (691_200, "8d"), (63_071_999, "729d"),
    (63_072_000, "2y"), (63_158_400, "2y1d"), (252_288_000, "8y"), (300_000_000, "9y"),
  ])
  func agesMatchKubectl(seconds: Int, text: String) {
    #expect(Duration.seconds(seconds).age == text)
  }
}
