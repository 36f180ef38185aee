import NIOCore

/// Streams a whole value from the origin, and writes each chunk to a copy on its way.
final class CopyingContent: ObjectContent {
  private let content: any ObjectContent
  private let copy: PendingCopy
  private let onEnd: () async -> Void

  /// - Parameter onEnd: Called when the copy is stored or has failed, and for each later chunk.
  init(_ content: any ObjectContent, to copy: PendingCopy, onEnd: @escaping () async -> Void) {
    self.content = content
    self.copy = copy
    self.onEnd = onEnd
  }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    let chunk = try await content.next()
    // The copy is visible before the client has the last byte, and can ask again.
    await copy.append(chunk ?? ByteBuffer())
    if copy.hasEnded { await onEnd() }
    return chunk
  }
}

extension ObjectContent {
  /// Reads the rest of the value if a ``CachingObjectStore`` is copying it, so that the copy is kept.
  func finishCopy() async throws(ObjectStoreError) {
    guard self is CopyingContent else { return }
    while try await next() != nil {}
  }
}
