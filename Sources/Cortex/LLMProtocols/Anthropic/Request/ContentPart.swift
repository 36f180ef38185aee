import JSON

/// A piece of a message as chat completions know it.
enum ContentPart {
  case text(RawText)
  /// An address, or the data themselves behind a prefix that makes an address of them.
  case image(prefix: String, JSONNode)
  case file(name: String, prefix: String, JSONNode)
  /// A file that the provider has.
  case fileID(JSONNode)

  var text: RawText? {
    if case .text(let text) = self { text } else { nil }
  }

  func write(to writer: inout JSONWriter) {
    switch self {
    case .text(let text):
      writer.object { part in
        part.field("type", "text")
        part.key("text")
        part.rawText(text)
      }
    case .image(let prefix, let data):
      writer.object { part in
        part.field("type", "image_url")
        part.object("image_url") { image in
          image.key("url")
          image.ascii(Array(prefix.utf8) + data.rawContents)
        }
      }
    case .file(let name, let prefix, let data):
      writer.object { part in
        part.field("type", "file")
        part.object("file") { file in
          file.field("filename", name)
          file.key("file_data")
          file.ascii(Array(prefix.utf8) + data.rawContents)
        }
      }
    case .fileID(let id):
      writer.object { part in
        part.field("type", "file")
        part.object("file") { file in
          file.key("file_id")
          file.ascii(id.rawContents)
        }
      }
    }
  }

  /// Writes the value of `content`: a string where one will do, since not every compatible server
  /// takes lists.
  static func write(_ parts: [ContentPart], to writer: inout JSONWriter) {
    if parts.count < 2, let text = parts.isEmpty ? RawText() : parts[0].text {
      writer.rawText(text)
      return
    }
    writer.beginArray()
    for part in parts { part.write(to: &writer) }
    writer.endArray()
  }
}
