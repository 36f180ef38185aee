import Core
import HTTPServer
import JSON
import NIOCore
import NIOHTTP1
import ObjectStore
import ServiceKit

/// Serves `GET /?prefix=…`, the JSON listing of keys.
struct ListHandler {
  let listing: KeyListing
  let access: AccessControl

  /// Responds with one page of the listing that `query` describes.
  func list(_ query: String, _ context: inout RequestContext) async throws {
    let request = try ListQuery.request(query)
    try access.check(.list, request.prefix, for: context)
    let page = try await listing.page(request)
    var head = context.makeHead(.ok)
    head.add("content-type", "application/json")
    try await context.send(head, ByteBuffer(bytes: Self.encode(page)))
  }

  /// Encodes a page as `{"keys": […], "prefixes": […], "next": …}`.
  ///
  /// Both arrays are in byte order. `next` is the `after` parameter of the next page, or null.
  static func encode(_ page: ListPage) -> [UInt8] {
    var writer = JSONWriter(reserving: 128 * page.entries.count + 64)
    writer.beginObject()
    writer.array("keys") { writer in
      for case .object(let object) in page.entries {
        writer.object { writer in
          writer.field("key", object.key)
          writer.field("size", object.size)
          // Quoted, so that clients can pass it to `If-Match` unchanged.
          writer.field("etag", object.etag.description)
          writer.key("modified")
          writer.ascii(RFC3339Timestamp.text(seconds: Int(object.modified)).utf8)
        }
      }
    }
    writer.array("prefixes") { writer in
      for case .prefix(let prefix) in page.entries { writer.string(prefix) }
    }
    writer.key("next")
    if let next = page.next { writer.string(next) } else { writer.null() }
    writer.endObject()
    return writer.bytes
  }
}
