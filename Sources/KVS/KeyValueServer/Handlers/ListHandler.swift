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

  func list(_ query: String, _ context: inout RequestContext) async throws {
    let request = try ListQuery.request(query)
    try access.check(.list, request.prefix, for: context)
    let page = try await listing.page(request)
    var head = context.makeHead(.ok)
    head.add("content-type", "application/json")
    try await context.send(head, ByteBuffer(bytes: Self.encode(page)))
  }

  /// `{"keys": […], "prefixes": […], "next": …}`: objects and what was folded, each in the order of
  /// bytes; `next` is the `after` of the next page, or null.
  static func encode(_ page: ListPage) -> [UInt8] {
    var writer = JSONWriter(reserving: 128 * page.entries.count + 64)
    writer.beginObject()
    writer.array("keys") { writer in
      for case .object(let object) in page.entries {
        writer.object { writer in
          writer.field("key", object.key)
          writer.field("size", object.size)
          // As `If-Match` takes it.
          writer.field("etag", object.etag.description)
          writer.field("modified", time(object.modified))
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

  /// RFC 3339, to the second.
  private static func time(_ seconds: Int64) -> String {
    LogTimestamp.text(seconds: Int(seconds), milliseconds: 0).prefix(19) + "Z"
  }
}
