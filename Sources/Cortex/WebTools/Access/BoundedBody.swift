import Gzip
import HTTPClient
import NIOCore

/// Reads answers up to their limit, unpacked if they come as gzip.
enum BoundedBody {
  /// Throws only if not even the beginning comes: a page that breaks off is still worth reading.
  static func read(
    _ response: HTTPUpstreamResponse, of request: WebRequest, before deadline: NIODeadline
  ) async throws(HTTPUpstreamError) -> WebResponse {
    var content = Content(
      limit: request.limit, isPacked: response.header("content-encoding")?.lowercased() == "gzip")
    do throws(HTTPUpstreamError) {
      while !content.isCut, let bytes = try await response.next() {
        content.add(bytes)
        // A server may send a little now and then, for ever.
        if deadline < .now() { content.isCut = true }
      }
    } catch {
      guard error.kind != .cancelled, !content.bytes.isEmpty else { throw error }
      content.isCut = true
    }
    response.close()
    return WebResponse(
      status: response.status, headers: response.headers, body: content.bytes,
      isCut: content.isCut, address: request.address)
  }

  private struct Content {
    let limit: Int
    private let unpacker: GzipReader?
    private var plain: [UInt8] = []
    var isCut = false

    init(limit: Int, isPacked: Bool) {
      self.limit = limit
      // It takes at most one more of its steps than the limit.
      unpacker = isPacked ? try? GzipReader(limit: limit + (64 << 10)) : nil
    }

    var bytes: [UInt8] { Array((unpacker?.bytes ?? plain).prefix(limit)) }

    mutating func add(_ part: ByteBuffer) {
      guard let unpacker else {
        plain += part.readableBytesView.prefix(limit + 1 - plain.count)
        isCut = plain.count > limit
        return
      }
      do throws(GzipError) {
        var failure: GzipError?
        part.withUnsafeReadableBytes { bytes in
          do throws(GzipError) { try unpacker.append(bytes) } catch { failure = error }
        }
        if let failure { throw failure }
        isCut = unpacker.bytes.count > limit
      } catch {
        isCut = true
      }
    }
  }
}
