import Core
import Dispatch
import ExpositionFormats
import Glibc
import ServiceKit
import Synchronization

/// Reads Prometheus metrics from a local file, for a scrape target (source) with a `file:` URL.
enum FileSourceReader {
  /// The number of reads of each path that outlast their scrapes.
  private static let hangs = Mutex<[String: Int]>([:])

  /// Reads on a thread of its own, because the disk may hang. A cancelled caller leaves that thread
  /// behind, and the path fails at once until it ends.
  static func read(_ path: String, _ request: SourceRequest) async throws(ScrapeFailure)
    -> SourceResponse
  {
    let hung = ScrapeFailure(.timeout, "the disk of the file does not respond")
    guard hangs.withLock({ $0[path, default: 0] == 0 }) else { throw hung }
    let result = Observed<Result<SourceResponse, ScrapeFailure>?>(nil)
    let isAbandoned = Atomic(false)
    DispatchQueue(label: "file").async {
      let read = Result { () throws(ScrapeFailure) in try readBlocking(path, request) }
      hangs.withLock { hangs in
        result.update { $0 = read }
        if isAbandoned.load(ordering: .relaxed) { hangs[path, default: 0] -= 1 }
      }
    }
    let read = try? await result.first { $0 }
    if let read { return try read.get() }
    hangs.withLock { hangs in
      guard result.current == nil else { return }
      isAbandoned.store(true, ordering: .relaxed)
      hangs[path, default: 0] += 1
    }
    throw hung
  }

  private static func readBlocking(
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
    return try response(bytes)
  }

  private static func response(_ file: consuming [UInt8]) throws(ScrapeFailure) -> SourceResponse {
    let bytes: [UInt8]
    do throws(SmallFile.Failure) {
      bytes = try SmallFile.contents(of: file)
    } catch {
      throw ScrapeFailure(.file, "the file cannot be read: \(error.reason)")
    }
    let format = ExpositionFormat(sniffing: bytes)
    // A file has no length to show that it is whole, and a number that was cut is still a number.
    if format == .text, let last = bytes.last, last != UInt8(ascii: "\n") {
      throw ScrapeFailure(
        .syntax, "the file does not end with a line end: write it under another name, and rename it"
      )
    }
    return SourceResponse(bytes: bytes, format: format)
  }

  private static func tooLarge(_ limit: Int) -> ScrapeFailure {
    ScrapeFailure(.tooLarge, "the file is larger than \(limit) bytes (--max-body-bytes)")
  }

  private static func failure(_ what: String, _ code: Int32) -> ScrapeFailure {
    ScrapeFailure(.file, "the file \(what): \(SystemError.text(code))")
  }
}
