import Testing

@testable import ServiceKit

@Suite struct ByteCountTests {
  @Test(arguments: [
    ("1", 1), ("512", 512), ("1KiB", 1024), ("64MiB", 64 << 20), ("5Gi", 5 << 30), ("1T", 1 << 40),
    ("10B", 10),
  ])
  func sizesWithUnitsAreParsed(_ text: String, _ bytes: Int) {
    #expect(ByteCount.parse(text) == bytes)
  }

  @Test(arguments: ["", "B", "-1", "1.5GiB", "5GB", "5 GiB", "99999999999TiB"])
  func invalidSizesAreRejected(_ text: String) { #expect(ByteCount.parse(text) == nil) }
}
