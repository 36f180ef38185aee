import Core
import HTTPClient

/// The file or folder that a Google Drive URL refers to.
struct DriveFile: Hashable {
  let id: String
  /// Required for some files that are shared by link
  /// (https://developers.google.com/workspace/drive/api/guides/resource-keys).
  let resourceKey: String?

  init(id: String, resourceKey: String? = nil) {
    self.id = id
    self.resourceKey = resourceKey
  }

  init?(_ address: WebAddress) {
    guard [443, 80].contains(address.origin.port) else { return nil }
    let components = address.path.split(separator: "/").map(String.init)
    let query = (address.query ?? "").split(separator: "&")
    func field(_ name: String) -> String? {
      query.first { $0.hasPrefix("\(name)=") }.map { String($0.dropFirst(name.utf8.count + 1)) }
    }
    func component(after name: String) -> String? {
      components.firstIndex(of: name).flatMap {
        $0 + 1 < components.count ? components[$0 + 1] : nil
      }
    }
    let id: String?
    switch address.origin.host {
    case "docs.google.com":
      // Forms cannot be exported. Published documents have `e` after `d` instead of an ID.
      let kinds = ["document", "spreadsheets", "presentation", "drawings", "file"]
      id = components.contains(where: kinds.contains) ? component(after: "d") : field("id")
    case "drive.google.com":
      id = component(after: "d") ?? component(after: "folders") ?? field("id")
    default: return nil
    }
    guard let id, (10...200).contains(id.utf8.count), Self.isID(id) else { return nil }
    self.init(id: id, resourceKey: field("resourcekey").flatMap { Self.isID($0) ? $0 : nil })
  }

  static func isID(_ text: String) -> Bool {
    (1...200).contains(text.utf8.count) && text.utf8.allSatisfy { $0.isAlphanumeric(or: "-_") }
  }
}
