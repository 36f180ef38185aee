import Core
import HTTPServer
import ObjectStore

/// A document that shows the keys below a prefix as the files of a directory.
enum DirectoryFormat {
  /// A WebDAV multi-status response (RFC 4918, section 13).
  case webDAV
  /// A page of links, like the automatic index of a web server.
  case html

  var contentType: String {
    self == .webDAV ? "application/xml; charset=utf-8" : "text/html; charset=utf-8"
  }

  var header: String {
    switch self {
    case .webDAV: #"<?xml version="1.0" encoding="utf-8"?><D:multistatus xmlns:D="DAV:">"# + "\n"
    case .html: "<!DOCTYPE html>\n<title>Index</title>\n<ul>\n"
    }
  }

  var footer: String { self == .webDAV ? "</D:multistatus>\n" : "</ul>\n" }

  /// Renders an entry of the directory `prefix`. The result is empty for a key that cannot be a
  /// file, such as `a/` or `a//b` in `a/`.
  func child(_ entry: ListPage.Entry, of prefix: String) -> String {
    let name = String(decoding: entry.name.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    if name.isEmpty || name == "/" { return "" }
    if self == .webDAV { return Self.properties(of: entry) }
    let link = PercentEncoding.encode(name, keepsSlash: true)
    return "<li><a href=\"\(link)\">\(Self.escaped(name))</a></li>\n"
  }

  /// Renders the WebDAV properties of a file or directory.
  static func properties(of entry: ListPage.Entry) -> String {
    let properties: String
    switch entry {
    case .object(let object):
      properties = """
        <D:resourcetype/><D:getcontentlength>\(object.size)</D:getcontentlength>\
        <D:getetag>\(escaped(object.etag.description))</D:getetag>\
        <D:getlastmodified>\(HTTPDate.text(object.modified))</D:getlastmodified>
        """
    case .prefix:
      // A directory has no time of its own, but sccache requires the property.
      properties = """
        <D:resourcetype><D:collection/></D:resourcetype>\
        <D:getlastmodified>\(HTTPDate.text(0))</D:getlastmodified>
        """
    }
    return """
      <D:response><D:href>/\(PercentEncoding.encode(entry.name, keepsSlash: true))</D:href>\
      <D:propstat><D:prop>\(properties)</D:prop><D:status>HTTP/1.1 200 OK</D:status></D:propstat>\
      </D:response>

      """
  }

  /// Escapes the content of an XML or HTML element.
  private static func escaped(_ text: String) -> String {
    var result = ""
    for scalar in text.unicodeScalars {
      switch scalar {
      case "&": result += "&amp;"
      case "<": result += "&lt;"
      case ">": result += "&gt;"
      default: result.unicodeScalars.append(scalar)
      }
    }
    return result
  }
}
