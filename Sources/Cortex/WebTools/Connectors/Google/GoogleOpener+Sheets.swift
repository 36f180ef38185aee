import Core
import JSON

extension GoogleOpener {
  /// The most that are read of a spreadsheet.
  private static let maximumSheets = 20
  private static let maximumRows = 1000
  private static let maximumColumns = 100

  /// A sheet with cells, others have a chart.
  private struct Sheet {
    let id: Int
    let title: String
    let rows: Int
    let columns: Int

    init?(_ value: JSONValue) {
      let about = value["properties"]
      guard let id = about?["sheetId"]?.integer, let title = about?["title"]?.string,
        let rows = about?["gridProperties"]?["rowCount"]?.integer, rows > 0,
        let columns = about?["gridProperties"]?["columnCount"]?.integer, columns > 0
      else { return nil }
      self.id = id
      self.title = title
      self.rows = rows
      self.columns = columns
    }

    /// In A1 notation (https://developers.google.com/workspace/sheets/api/guides/concepts).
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

  /// All sheets as CSV, the linked one first.
  ///
  /// - Parameter fragment: `gid=0` names a sheet.
  func readSheets(_ page: GooglePage, linked fragment: String?) async throws -> String {
    let path = "/spreadsheets/\(page.id)"
    let fields = "sheets.properties(sheetId,title,gridProperties(rowCount,columnCount))"
    let about = try await api.send(api.sheets.address(path, [("fields", fields)]), for: page)
    // The Drive API alone may be allowed.
    if about.status == 403 { return try await exportFirstSheet(page) }
    guard about.status == 200 else { throw api.failure(about) }
    guard let list = try api.sheets.json(about)["sheets"]?.array else { throw api.sheets.surprise }
    let all = list.compactMap(Sheet.init)
    let linked = fragment.flatMap { $0.hasPrefix("gid=") ? Int($0.dropFirst(4)) : nil }
    let sheets = (all.filter { $0.id == linked } + all.filter { $0.id != linked })
      .prefix(Self.maximumSheets)
    guard !sheets.isEmpty else { return "It has no sheet with cells." }

    let query = sheets.map { ("ranges", $0.range) }
    let response = try await api.send(
      api.sheets.address("\(path)/values:batchGet", query), for: page)
    if response.isCut { return try await exportFirstSheet(page) }
    guard response.status == 200 else { throw api.failure(response) }
    let ranges = try api.sheets.json(response)["valueRanges"]?.array
    guard let ranges, ranges.count == sheets.count else { throw api.sheets.surprise }
    var room = TextRoom(FileContents.maximumText)
    var parts = zip(sheets, ranges).map { sheet, range in
      let rows = range["values"]?.array ?? []
      let text = room.take(rows.map(Self.line).joined(separator: "\n")) ?? "[cut]"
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

  private func exportFirstSheet(_ page: GooglePage) async throws -> String {
    let text = try await export(page, as: "text/csv")
    return "Only the first sheet can be read:\n\n\(text.cut(to: FileContents.maximumText))"
  }

  /// RFC 4180, section 2.
  private static func line(of row: JSONValue) -> String {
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
