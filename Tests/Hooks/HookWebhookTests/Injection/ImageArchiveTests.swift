import PodInjection
import Testing

@testable import HookAdmission

/// The limits of what is saved, and of what waits to be saved.
@Suite struct ImageArchiveTests {
  private func value(bytes: Int = 1, savedAt: Int) -> String {
    let command = ImageCommand(
      entrypoint: [String(repeating: "a", count: bytes)], arguments: [], stopSignal: "SIGQUIT",
      pinnedImage: "app:1@sha256:0")
    return ArchivedImages.encode(command, savedAt: savedAt)
  }

  @Test(arguments: [
    ("app:1", "app:1@sha256:0a", true), ("app@sha256:0a", "app@sha256:0a", true),
    ("app:1", "other:1@sha256:0a", false), ("app", "app/other@sha256:0a", false),
    ("app", "app@other/app@sha256:0a", false), ("app@sha256:0a", "app@sha256:0b", false),
    ("app:1", "", false),
  ])
  func anEntryCanOnlyAddADigestToTheImage(image: String, saved: String, isValid: Bool) {
    let command = ImageCommand(entrypoint: [], arguments: [], stopSignal: nil, pinnedImage: saved)
    #expect(command.pins(image) == isValid)
  }

  @Test func theOldestEntriesMakeRoomForBytes() {
    var images = ArchivedImages([:])
    for number in 0..<10 { images.set(value(bytes: 60 << 10, savedAt: number), for: "\(number)") }
    images.trim()
    #expect(images.data.keys.sorted() == ["2", "3", "4", "5", "6", "7", "8", "9"])
  }

  @Test func theNumberOfEntriesIsLimited() {
    var images = ArchivedImages([:])
    for number in 0...ArchivedImages.maximumEntries {
      images.set(value(savedAt: number), for: "\(number)")
    }
    images.trim()
    #expect(images.data.count == ArchivedImages.maximumEntries)
    #expect(images.data["0"] == nil)
  }

  @Test func anOversizedCommandRemovesItsPredecessor() {
    var images = ArchivedImages(["key": value(savedAt: 1)])
    images.set(value(bytes: ArchivedImages.maximumEntryBytes, savedAt: 2), for: "key")
    #expect(images.data.isEmpty)
  }

  @Test func theSameCommandChangesNothing() {
    let stored = ["key": value(savedAt: 1)]
    var images = ArchivedImages(stored)
    images.set(value(savedAt: 2), for: "key")
    #expect(images.data == stored)
  }

  @Test func aFloodOfChangesDisplacesOnlyItsOwnNamespace() {
    var pending = PendingImageChanges()
    let change = PendingImageChanges.Change(
      value: value(bytes: 60 << 10, savedAt: 1), expiry: .zero)
    pending.add(change, for: "key", in: "quiet")
    for number in 0..<200 { pending.add(change, for: "\(number)", in: "flood") }
    let bytes = (pending.changes["flood"]?.count ?? 0) * change.bytes
    #expect(bytes <= PendingImageChanges.maximumBytes)
    #expect(pending.changes["quiet"]?.count == 1)
  }

  @Test func aRetryDoesNotReplaceANewerChange() {
    var pending = PendingImageChanges()
    pending.add(.init(value: "new", expiry: .seconds(2)), for: "key", in: "tenant")
    pending.add(.init(value: "old", expiry: .seconds(1)), for: "key", in: "tenant")
    #expect(pending.changes["tenant"]?["key"]?.value == "new")
  }
}
