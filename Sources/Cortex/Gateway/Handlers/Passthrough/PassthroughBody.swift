import NIOCore

/// The body of a request that is forwarded without translation.
enum PassthroughBody {
  case json(PassthroughRequest)
  case form(MultipartForm)
  /// A body that names no model; `nil` if the method has none.
  case opaque(ByteBuffer?)
  /// A form that has not been read, and is forwarded as it arrives.
  case upload
}
