import ExpositionFormats
import Gzip
import NIOCore

/// The merged metrics of several exporters, encoded chunk by chunk as Prometheus reads them.
actor MergedResponse {
  private let plan: MergePlan
  private var writer: FamilyWriter
  private let gzip: GzipWriter?

  private var familyIndex = 0
  /// The current selection: a run of samples that one exporter contributes to the current family.
  private var selectionIndex = 0
  /// Where to resume within the current selection; `nil` at its start.
  private var resumePosition: Int?
  private var hasBegunFamily = false
  private var isFinished = false

  /// - Parameter gzip: Compresses the body, if not `nil`.
  init(_ plan: MergePlan, _ output: NegotiatedFormat, gzip: sending GzipWriter?) {
    self.plan = plan
    self.gzip = gzip
    writer = FamilyWriter(output)
  }

  /// Returns the next non-empty chunk, or `nil` at the end.
  func next() -> ByteBuffer? {
    while !isFinished {
      fill()
      let bytes = writer.sink.withBytes { bytes in
        gzip.map { ByteBuffer(bytes: $0.compress(bytes, isLast: isFinished)) }
          ?? ByteBuffer(bytes: bytes)
      }
      writer.sink.removeAll()
      if bytes.readableBytes > 0 { return bytes }
    }
    return nil
  }

  /// Encodes until one chunk is full or the body is complete.
  private func fill() {
    while familyIndex < plan.families.count {
      let current = plan.families[familyIndex]
      if !hasBegunFamily {
        writer.begin(current.head)
        hasBegunFamily = true
      }
      while selectionIndex < current.selections.count {
        resumePosition = writer.append(current.selections[selectionIndex], from: resumePosition)
        if resumePosition == nil { selectionIndex += 1 }
        if writer.isFull { return }
      }
      guard writer.end() else { return }
      familyIndex += 1
      selectionIndex = 0
      hasBegunFamily = false
      if writer.isFull { return }
    }
    writer.finish()
    isFinished = true
  }
}
