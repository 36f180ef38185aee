import Core

/// Limits how many PDFs and images the process handles at once, to bound its memory.
package struct DocumentLimiter: Sendable {
  /// A permit is held from the start of a download until extraction ends, even if a server is slow.
  let downloads = AsyncSemaphore(concurrency: 8)
  let extractions = AsyncSemaphore(concurrency: 2)

  package init() {}
}
