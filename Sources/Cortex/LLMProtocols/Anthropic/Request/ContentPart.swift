import JSON

/// An element of a chat completions message's `content` array, translated from an Anthropic block.
enum ContentPart {
  case text(RawText)
  /// A URL, or base64 data with a `data:` URL prefix.
  case image(prefix: String, JSONNode)
  case file(name: String, prefix: String, JSONNode)
  /// A file that was uploaded to the provider.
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

  /// Writes the value of `content`. It uses a string where possible, because not every compatible
  /// server accepts arrays.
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
