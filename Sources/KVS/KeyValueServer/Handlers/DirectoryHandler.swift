import Core
import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore

/// Presents keys as files in directories: `PROPFIND` and `MKCOL` of WebDAV (RFC 4918), and an HTML
/// index.
///
/// Directories are not stored. One exists while it has keys, and a client can write anywhere
/// without creating parents. Paths here have no leading slash; the root is empty.
struct DirectoryHandler {
  /// The maximum size of the body of a `PROPFIND`, in bytes.
  private static let maximumBodyBytes = 64 << 10

  let store: any ObjectStore
  let access: AccessControl
  let listing: KeyListing

  /// Serves `MKCOL`, which has nothing to create.
  func makeCollection(_ path: String, _ context: inout RequestContext) async throws {
    try access.check(.write, Self.isDirectory(path) ? path : path + "/", for: context)
    if try await !RequestBody(context.exchange).peek(1).isEmpty {
      throw ErrorResponse(.unsupportedMediaType, "MKCOL takes no body")
    }
    let name = Array(path.utf8.dropLast(Self.isDirectory(path) ? 1 : 0))
    if let key = try? ObjectKey(name), access.allows(.read, key.text, for: context),
      try await store.listedInfo(of: key, ReadRequest()) != nil
    {
      var response = ErrorResponse.methodNotAllowed(KeyValueService.keyMethods)
      response.message = "a value has this name"
      throw response
    }
    let head = context.makeHead(.created)
    try await context.exchange.respond(head)
  }

  /// Serves `PROPFIND`. The response has the same properties regardless of which were requested.
  ///
  /// - Parameter key: Nil for the root.
  func findProperties(_ key: ObjectKey?, _ context: inout RequestContext) async throws {
    let depth = context.exchange.request.headers.first(name: "depth") ?? "1"
    guard depth == "0" || depth == "1" else {
      throw ErrorResponse(.forbidden, "Depth must be 0 or 1")
    }
    let entry: ListPage.Entry
    if let key, !Self.isDirectory(key.text) {
      entry = try await find(key, context)
    } else {
      let path = key?.text ?? ""
      // Before each write, sccache asks with depth 0 whether the directory exists, and
      // after a 404 walks up to directories that its token does not cover.
      if depth == "1"
        || ![.read, .write].contains(where: { access.allows($0, path, for: context) })
      {
        try access.check(.list, path, for: context)
        // An empty listing would make `rclone sync` delete all files at its destination.
        if !path.isEmpty, try await !listing.hasKeys(below: path) { throw ErrorResponse.notFound }
      }
      entry = .prefix(path)
    }
    // Reading the body keeps the connection usable.
    _ = try await RequestBody(context.exchange).peek(Self.maximumBodyBytes)
    var directory: String?
    if depth == "1", case .prefix(let path) = entry { directory = path }
    try await send(
      .webDAV, first: DirectoryFormat.properties(of: entry), childrenOf: directory, &context)
  }

  /// Serves a `GET` or `HEAD` of a path that has no value: the index of a directory, a redirect
  /// that appends the slash, or 404.
  func index(_ path: String, _ context: inout RequestContext) async throws {
    if Self.isDirectory(path) {
      try access.check(.list, path, for: context)
      if !path.isEmpty, try await !listing.hasKeys(below: path) { throw ErrorResponse.notFound }
      return try await send(.html, first: "", childrenOf: path, &context)
    }
    guard access.allows(.list, path + "/", for: context),
      try await listing.hasKeys(below: path + "/")
    else {
      throw ErrorResponse.notFound
    }
    // The location is relative, so that a key with a leading slash cannot name another host.
    let name = PercentEncoding.encode(path, keepsSlash: true).split(separator: "/").last ?? ""
    var head = context.makeHead(.found)
    head.add("location", "\(name)/")
    try await context.exchange.respond(head)
  }

  /// Returns the value of a key, or else the directory of that name.
  private func find(_ key: ObjectKey, _ context: RequestContext) async throws -> ListPage.Entry {
    let directory = key.text + "/"
    let mayList = access.allows(.list, directory, for: context)
    if !mayList { try access.check(.read, key.text, for: context) }
    if access.allows(.read, key.text, for: context),
      let info = try await store.listedInfo(of: key, ReadRequest())
    {
      return .object(ListedObject(key, info))
    }
    guard mayList, try await listing.hasKeys(below: directory) else { throw ErrorResponse.notFound }
    return .prefix(directory)
  }

  /// Streams a document, holding one page of the listing at a time.
  private func send(
    _ format: DirectoryFormat, first: String, childrenOf directory: String?,
    _ context: inout RequestContext
  ) async throws {
    var head = context.makeHead(format == .webDAV ? .multiStatus : .ok)
    head.add("content-type", format.contentType)
    try context.exchange.begin(head, length: nil)
    var text = format.header + first
    if let directory, context.exchange.request.method != .HEAD {
      var request = ListRequest(prefix: directory, limit: ListRequest.maximumLimit, delimiter: "/")
      // rclone compares files by their own times.
      request.needsFileTimes = format == .webDAV
      while true {
        let page = try await listing.page(request)
        for entry in page.entries { text += format.child(entry, of: directory) }
        guard let next = page.next else { break }
        request.after = next
        if !text.isEmpty { try await write(text, &context) }
        text = ""
      }
    }
    try await write(text + format.footer, &context)
    try await context.exchange.finish()
  }

  private func write(_ text: String, _ context: inout RequestContext) async throws {
    if context.exchange.request.method == .HEAD { return }
    context.bytesSent += text.utf8.count
    try await context.exchange.write(ByteBuffer(string: text))
  }

  private static func isDirectory(_ path: String) -> Bool {
    path.isEmpty || path.utf8.last == UInt8(ascii: "/")
  }
}
