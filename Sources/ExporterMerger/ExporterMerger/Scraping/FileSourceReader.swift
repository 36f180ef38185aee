import ExpositionFormats
import Glibc
import ServiceKit

/// Reads Prometheus metrics from a local file, for a scrape target (source) with a `file:` URL.
enum FileSourceReader {
  static func read(
    _ path: String, _ request: SourceRequest
  ) throws(ScrapeFailure) -> SourceResponse {
    // Non-blocking, so that a FIFO at this path cannot hang the merger.
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else { throw failure("cannot be opened", errno) }
    defer { close(descriptor) }
    let size = lseek(descriptor, 0, SEEK_END)
    guard size >= 0, lseek(descriptor, 0, SEEK_SET) == 0 else {
      throw ScrapeFailure(.file, "the path is not a regular file")
    }
    let maximumBytes = request.maximumBytes
    var bytes: [UInt8] = []
    guard size <= maximumBytes else { throw tooLarge(maximumBytes) }
    bytes.reserveCapacity(Int(size) + 64)
    var chunk = [UInt8](repeating: 0, count: 64 << 10)
    while true {
      let count = Glibc.read(descriptor, &chunk, chunk.count)
      if count < 0 {
        if errno == EINTR { continue }
        throw failure("cannot be read", errno)
      }
      if count == 0 { break }
      guard bytes.count + count <= maximumBytes else {
        throw tooLarge(maximumBytes)
      }
      try request.reserve(count)
      bytes.append(contentsOf: chunk[..<count])
    }
    return SourceResponse(bytes: bytes, format: ExpositionFormat(sniffing: bytes))
  }

  private static func tooLarge(_ limit: Int) -> ScrapeFailure {
    ScrapeFailure(.tooLarge, "the file is larger than \(limit) bytes (--max-body-bytes)")
  }

  private static func failure(_ what: String, _ code: Int32) -> ScrapeFailure {
    ScrapeFailure(.file, "the file \(what): \(SystemError.text(code))")
  }
}
