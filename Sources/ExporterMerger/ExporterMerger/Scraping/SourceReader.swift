import Core
package import ExpositionFormats

/// The parameters for scraping one source (a Prometheus exporter to merge) once.
package struct SourceRequest: Sendable {
  /// The `Accept` header.
  package let accept: String
  /// The maximum size of the body, after decompression.
  package let maximumBytes: Int
  let reservation: ByteBudget.Reservation
  let timeout: Duration

  /// Counts bytes toward the memory limit that all scrapes share. Call it before buffering them.
  package func reserve(_ bytes: Int) throws(ScrapeFailure) {
    guard reservation.add(bytes) else {
      throw ScrapeFailure(
        .tooLarge,
        "concurrent scrapes would need more than \(reservation.budget.limit) bytes "
          + "(--max-total-bytes)")
    }
  }
}

/// A source's decompressed body and its format.
package struct SourceResponse: Sendable {
  package var bytes: [UInt8]
  package var format: ExpositionFormat

  package init(bytes: [UInt8], format: ExpositionFormat) {
    self.bytes = bytes
    self.format = format
  }
}

/// Fetches the body of a source. Tests substitute an in-memory reader.
package protocol SourceReader: Sendable {
  /// Returns early if the task is cancelled.
  func read(
    _ source: Source, _ request: SourceRequest
  ) async throws(ScrapeFailure) -> SourceResponse
}
