import NIOHTTP1

/// How the body of a request is read.
enum BodyKind {
  case json
  case form
  /// Sound, pictures and the like: passed on as it comes.
  case opaque

  /// - Parameter headers: of the request. Some providers read JSON whatever it is called, and some
  ///   clients do not call it anything: what could be JSON is read as such.
  init(_ headers: HTTPHeaders) {
    let field = headers.first(name: "content-type")?.lowercased() ?? ""
    let type = field.prefix { $0 != ";" && $0 != "," }.filter { $0 != " " && $0 != "\t" }
    self =
      switch type {
      case "multipart/form-data": .form
      case "", "application/x-www-form-urlencoded", "application/json": .json
      case _ where type.hasPrefix("text/") || type.hasSuffix("json"): .json
      default: .opaque
      }
  }
}
