/// A compression or decompression failure.
package enum GzipError: Error, Hashable, CustomStringConvertible {
  /// The input is not gzip, or is corrupt.
  case malformed
  /// The input is truncated.
  case incomplete
  /// The decompressed data exceeds the limit.
  case tooLarge(limit: Int)
  case outOfMemory

  package var description: String {
    switch self {
    case .malformed: "the data is not gzip, or is corrupt"
    case .incomplete: "the gzip data is truncated"
    case .tooLarge(let limit): "the gzip data expands to more than \(limit) bytes"
    case .outOfMemory: "zlib is out of memory"
    }
  }
}
