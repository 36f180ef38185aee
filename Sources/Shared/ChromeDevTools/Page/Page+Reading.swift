import JSON
import NIOCore

extension Page {
  private static let maximumNodes = 200_000
  private static let maximumFrames = 20

  /// The page as text; see ``AccessibleText``.
  ///
  /// With the frames in it that are of the same site.
  package func accessibleText(
    _ options: AccessibleText.Options = .init(), timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> AccessibleText {
    let deadline = ContinuousClock.now + timeout
    let tree = AccessibilityTree(
      try await reply(to: "Accessibility.getFullAXTree", timeout: timeout),
      limit: Self.maximumNodes)
    var frames: [Int: AccessibilityTree] = [:]
    if tree.nodes.values.contains(where: { $0.role.hasPrefix("Iframe") }) {
      frames = try await frameTrees(until: deadline)
    }
    var writer = AccessibleTextWriter(options, url: url, frames: frames)
    return writer.write(tree)
  }

  /// By the elements that show them. A frame may go while it is asked about: then it is not there.
  private func frameTrees(
    until deadline: ContinuousClock.Instant
  ) async throws(CDPError) -> [Int: AccessibilityTree] {
    func rest() -> Duration { max(.zero, ContinuousClock.now.duration(to: deadline)) }
    let reply = try await call("Page.getFrameTree", timeout: rest())
    var waiting = (reply["frameTree"]?["childFrames"]?.array ?? [])[...]
    var frames: [Int: AccessibilityTree] = [:]
    var count = 0
    while let frame = waiting.popFirst(), count < Self.maximumFrames {
      waiting.append(contentsOf: frame["childFrames"]?.array ?? [])
      guard let id = frame["frame"]?["id"] else { continue }
      count += 1
      do throws(CDPError) {
        let owner = try await call("DOM.getFrameOwner", ["frameId": id], timeout: rest())
        guard let element = owner["backendNodeId"]?.integer else { continue }
        frames[element] = AccessibilityTree(
          try await self.reply(
            to: "Accessibility.getFullAXTree", ["frameId": id], timeout: rest()),
          limit: Self.maximumNodes)
      } catch {
        guard case .refused = error.kind else { throw error }
      }
    }
    return frames
  }
}
