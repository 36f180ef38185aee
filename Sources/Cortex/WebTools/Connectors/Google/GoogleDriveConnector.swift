package import Agent
package import Core
import HTTPClient
import JSON

/// Reads documents, spreadsheets, presentations, other files and folders from Google Drive for the
/// agent's `open_url` tool.
///
/// Every user of the agent can read whatever the credentials can.
package struct GoogleDriveConnector: Connector {
  private static let nativeTypePrefix = "application/vnd.google-apps."
  /// Google's export limit, in bytes. Embedded images follow the text and count towards it.
  private static let maximumExportBytes = 10 << 20

  private let api: GoogleAPI

  /// `drive` and `sheets` are the base URLs of the APIs. `tokens` is the endpoint for refresh
  /// tokens; a service account names its own.
  package init(
    client: any WebClient, credentials: GoogleCredentials,
    drive: WebAddress = WebAddress(
      origin: HTTPOrigin(usesTLS: true, host: "www.googleapis.com"), path: "/drive/v3"),
    sheets: WebAddress = WebAddress(
      origin: HTTPOrigin(usesTLS: true, host: "sheets.googleapis.com"), path: "/v4"),
    tokens: WebAddress = WebAddress(
      origin: HTTPOrigin(usesTLS: true, host: "oauth2.googleapis.com"), path: "/token"),
    time: any TimeSource = SystemTime()
  ) {
    let service = { ServiceAPI(name: "Google", client: client, base: $0) }
    let account =
      switch credentials {
      case .serviceAccount(let account): account.email
      case .refreshToken: "the account in use"
      }
    api = GoogleAPI(
      drive: service(drive), sheets: service(sheets),
      tokens: GoogleTokenCache(service(tokens), credentials, time: time), account: account)
  }

  package var account: String { "google" }

  package func canOpen(_ address: WebAddress) -> Bool { DriveFile(address) != nil }

  package func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    guard var item = DriveFile(link.address) else {
      throw ToolError("This is not a Google Drive URL.")
    }
    progress("reading a file on Google Drive")
    var file = try await metadata(item)
    if file["mimeType"]?.string == Self.nativeTypePrefix + "shortcut" {
      let target = file["shortcutDetails"]
      guard let id = target?["targetId"]?.string, DriveFile.isID(id) else {
        throw api.drive.unexpectedResponse
      }
      let key = target?["targetResourceKey"]?.string
      item = DriveFile(id: id, resourceKey: key.flatMap { DriveFile.isID($0) ? $0 : nil })
      file = try await metadata(item)
    }
    guard let name = file["name"]?.string, let type = file["mimeType"]?.string else {
      throw api.drive.unexpectedResponse
    }
    progress("reading \(name.oneLine(to: 100)) on Google Drive")
    var result = try await read(
      item, type: type, name: name.oneLine(), metadata: file, link.fragment)
    var head = "# \(name.oneLine())\n\nChanged \(formatTime(file["modifiedTime"]?.string))"
    if let person = file["lastModifyingUser"]?["displayName"]?.string {
      head += " by \(person.oneLine())"
    }
    result.text = "\(head)\n\n\(result.text)"
    result.source = link.address.description
    return result
  }

  private func metadata(_ item: DriveFile) async throws -> JSONValue {
    let fields =
      "name,mimeType,size,modifiedTime,lastModifyingUser(displayName),shortcutDetails"
    return try api.drive.json(try await api.get(of: item, [("fields", fields)]))
  }

  private func read(
    _ item: DriveFile, type: String, name: String, metadata file: JSONValue, _ fragment: String?
  ) async throws -> ToolResult {
    guard type.hasPrefix(Self.nativeTypePrefix) else {
      return try await download(item, type: type, name: name, size: file["size"]?.string)
    }
    switch type.dropFirst(Self.nativeTypePrefix.utf8.count) {
    case "folder": return ToolResult(try await list(item))
    case "spreadsheet": return ToolResult(try await readSheets(item, linked: fragment))
    case "document": return ToolResult(try await exportDocument(item))
    case "presentation": return ToolResult(try await export(item, as: "text/plain"))
    case "drawing":
      let response = try await api.get(
        "/export", of: item, [("mimeType", "image/png")], limit: FileContents.maximumBytes)
      return try DownloadedFile(name, response).result()
    case let kind:
      throw ToolError("\(name) is a Google \(kind.oneLine(to: 50)), which cannot be read.")
    }
  }

  // MARK: Texts

  private func export(_ item: DriveFile, as type: String) async throws -> String {
    let response = try await api.get(
      "/export", of: item, [("mimeType", type)], limit: Self.maximumExportBytes)
    return Self.text(response) + (response.isTruncated ? "\n[cut: there is more]" : "")
  }

  private func exportDocument(_ item: DriveFile) async throws -> String {
    let text = try await export(item, as: "text/markdown")
    // Drop embedded images, which are lines like `[image1]: <data:image/png;base64,…>`.
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
      .filter { !($0.first == "[" && $0.prefix(200).contains("]: <data:")) }
    return lines.joined(separator: "\n")
  }

  private static func text(_ response: WebResponse) -> String {
    // Some exports begin with a byte order mark.
    let bytes = response.body.starts(with: [0xef, 0xbb, 0xbf]) ? 3 : 0
    return String(decoding: response.body.dropFirst(bytes), as: UTF8.self)
  }

  private func download(
    _ item: DriveFile, type: String, name: String, size: String?
  ) async throws -> ToolResult {
    let type = type.lowercased()
    let isImage = ["image/png", "image/jpeg", "image/gif", "image/webp"].contains(type)
    guard
      isImage || FileContents.isText(mediaType: type)
        || ["application/pdf", "application/octet-stream"].contains(type)
    else {
      let size = size.flatMap { Int($0) }.map { ", \(formatSize($0))" } ?? ""
      throw ToolError(
        "\(name) is neither text nor a supported image (\(type.oneLine(to: 100))\(size))."
      )
    }
    let response = try await api.get(
      of: item, [("alt", "media")], limit: FileContents.maximumBytes)
    return try DownloadedFile(name, response).result()
  }

  // MARK: Folders

  private func list(_ item: DriveFile) async throws -> String {
    var lines: [String] = []
    var token = ""
    for _ in 0..<3 {
      var query = [
        ("q", "'\(item.id)' in parents and trashed = false"), ("orderBy", "folder,name"),
        ("fields", "nextPageToken,files(name,mimeType,size,webViewLink)"), ("pageSize", "200"),
        ("supportsAllDrives", "true"), ("includeItemsFromAllDrives", "true"),
      ]
      if !token.isEmpty { query.append(("pageToken", token)) }
      let response = try await api.send(api.drive.address("/files", query), for: item)
      guard response.status == 200 else { throw api.failure(response) }
      let payload = try api.drive.json(response)
      guard let files = payload["files"]?.array else { throw api.drive.unexpectedResponse }
      lines += files.prefix(200).map(Self.line)
      token = payload["nextPageToken"]?.string ?? ""
      if token.isEmpty { break }
    }
    if lines.isEmpty { return "This folder is empty." }
    return lines.joined(separator: "\n") + (token.isEmpty ? "" : "\n[cut: there is more]")
  }

  private static func line(of file: JSONValue) -> String {
    let type = file["mimeType"]?.string ?? "?"
    let kind =
      type.hasPrefix(nativeTypePrefix) ? String(type.dropFirst(nativeTypePrefix.utf8.count)) : type
    let size = file["size"]?.string.flatMap { Int($0) }.map { ", \(formatSize($0))" } ?? ""
    let link = file["webViewLink"]?.string.map { ": \($0.oneLine(to: 500))" } ?? ""
    return "- \((file["name"]?.string ?? "?").oneLine()) (\(kind.oneLine(to: 100))\(size))\(link)"
  }

  // MARK: Spreadsheets

  private static let maximumSheets = 20
  private static let maximumRows = 1000
  private static let maximumColumns = 100

  /// A sheet with a grid of cells, as opposed to a chart.
  private struct Sheet {
    let id: Int
    let title: String
    let rows: Int
    let columns: Int

    init?(_ value: JSONValue) {
      let metadata = value["properties"]
      guard let id = metadata?["sheetId"]?.integer, let title = metadata?["title"]?.string,
        let rows = metadata?["gridProperties"]?["rowCount"]?.integer, rows > 0,
        let columns = metadata?["gridProperties"]?["columnCount"]?.integer, columns > 0
      else { return nil }
      self.id = id
      self.title = title
      self.rows = rows
      self.columns = columns
    }

    /// The range to read, in A1 notation
    /// (https://developers.google.com/workspace/sheets/api/guides/concepts).
    var range: String {
      var column = min(columns, maximumColumns)
      var letters = ""
      while column > 0 {
        letters = String(UnicodeScalar(UInt8(65 + (column - 1) % 26))) + letters
        column = (column - 1) / 26
      }
      return "'\(title.replacing("'", with: "''"))'!A1:\(letters)\(min(rows, maximumRows))"
    }
  }

  /// Returns the sheets as CSV. The one named in `fragment`, as in `gid=0`, comes first.
  private func readSheets(_ item: DriveFile, linked fragment: String?) async throws -> String {
    let path = "/spreadsheets/\(item.id)"
    let fields = "sheets.properties(sheetId,title,gridProperties(rowCount,columnCount))"
    let metadata = try await api.send(api.sheets.address(path, [("fields", fields)]), for: item)
    // The credentials may have access to the Drive API only.
    if metadata.status == 403 { return try await exportFirstSheet(item) }
    guard metadata.status == 200 else { throw api.failure(metadata) }
    guard let list = try api.sheets.json(metadata)["sheets"]?.array else {
      throw api.sheets.unexpectedResponse
    }
    let all = list.compactMap(Sheet.init)
    let linked = fragment.flatMap { $0.hasPrefix("gid=") ? Int($0.dropFirst(4)) : nil }
    let sheets = (all.filter { $0.id == linked } + all.filter { $0.id != linked })
      .prefix(Self.maximumSheets)
    guard !sheets.isEmpty else { return "It has no sheet with cells." }

    let query = sheets.map { ("ranges", $0.range) }
    let response = try await api.send(
      api.sheets.address("\(path)/values:batchGet", query), for: item)
    if response.isTruncated { return try await exportFirstSheet(item) }
    guard response.status == 200 else { throw api.failure(response) }
    let ranges = try api.sheets.json(response)["valueRanges"]?.array
    guard let ranges, ranges.count == sheets.count else { throw api.sheets.unexpectedResponse }
    var budget = TextBudget(FileContents.maximumTextBytes)
    var parts = zip(sheets, ranges).map { sheet, range in
      let rows = range["values"]?.array ?? []
      let text = budget.take(rows.map(Self.csvLine).joined(separator: "\n")) ?? "[cut]"
      var part = "## \(sheet.title.oneLine())\n\n\(rows.isEmpty ? "No cell has a value." : text)"
      if rows.count >= Self.maximumRows, sheet.rows > Self.maximumRows {
        part += "\n[cut: only the first \(Self.maximumRows) of \(sheet.rows) rows]"
      }
      if sheet.columns > Self.maximumColumns {
        part += "\n[cut: only the first \(Self.maximumColumns) of \(sheet.columns) columns]"
      }
      return part
    }
    if all.count > sheets.count { parts.append("[cut: \(all.count - sheets.count) more sheets]") }
    return parts.joined(separator: "\n\n")
  }

  private func exportFirstSheet(_ item: DriveFile) async throws -> String {
    let text = try await export(item, as: "text/csv")
    return "Only the first sheet can be read:\n\n\(text)"
  }

  /// Formats a CSV row (RFC 4180, section 2).
  private static func csvLine(of row: JSONValue) -> String {
    let cells = (row.array ?? []).map { cell in
      let text =
        switch cell {
        case .string(let text): text
        case .number(let text): text
        case .bool(let value): value ? "TRUE" : "FALSE"
        default: ""
        }
      let isPlain = !text.utf8.contains { ",\"\r\n".utf8.contains($0) }
      return isPlain ? text : "\"\(text.replacing("\"", with: "\"\""))\""
    }
    return cells.joined(separator: ",")
  }
}
