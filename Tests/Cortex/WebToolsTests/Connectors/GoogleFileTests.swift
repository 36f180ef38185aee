import Agent
import Core
import NIOHTTP1
import Testing
import WebTools

@Suite struct GoogleFileTests {
  private static let id = "1AbCdEfGhIjKlMn-_0"
  private static let type = "application/vnd.google-apps."
  private let google: FakeGoogle

  init() throws { google = try FakeGoogle() }

  private func add(_ type: String, _ contents: [String: String] = [:], more: String = "") {
    let metadata = """
      "name": "Plan", "mimeType": "\(type)", "modifiedTime": "2027-01-01T00:00:00.000Z",
      "lastModifyingUser": {"displayName": "Ann"}, "webViewLink": "https://docs.google.com/x"\(more)
      """
    google.state.update {
      $0.files[Self.id] = .init(metadata: metadata, contents: contents.mapValues { Array($0.utf8) })
    }
  }

  private static let head = "# Plan\n\nChanged 2027-01-01 00:00 UTC by Ann\n\n"

  @Test(arguments: [
    "https://docs.google.com/document/d/\(id)/edit?tab=t.0#heading=h.1",
    "https://docs.google.com/document/u/1/d/\(id)", "https://drive.google.com/open?id=\(id)",
    "https://docs.google.com/a/example.org/document/d/\(id)/view",
    "https://drive.google.com/file/d/\(id)/view?usp=sharing",
    "https://drive.google.com/uc?id=\(id)",
  ])
  func everyFormOfLinkOpensTheDocument(address: String) async throws {
    add(Self.type + "document", ["text/markdown": "# One\n"])
    #expect(try await google.open(address).text == "\(Self.head)# One\n")
  }

  @Test func readsADocumentWithoutImageData() async throws {
    let address = "https://docs.google.com/document/d/\(Self.id)/edit"
    let data = String(repeating: "A", count: 5 << 20)
    add(
      Self.type + "document",
      [
        "text/markdown":
          "\u{FEFF}# One\n\n![][image1]\n\n[image1]: <data:image/png;base64,\(data)>\n"
      ])
    #expect(try await google.open(address).text == "\(Self.head)# One\n\n![][image1]\n\n")
  }

  @Test func presentationsDrawingsAndFilesAreRead() async throws {
    let link = "https://docs.google.com/presentation/d/\(Self.id)/edit"
    add(Self.type + "presentation", ["text/plain": "Slide 1"])
    #expect(try await google.open(link).text == Self.head + "Slide 1")
    add("application/json", ["media": #"{"a": 1}"#])
    #expect(try await google.open(link).text == Self.head + "Plan:\n\n{\"a\": 1}")
    add("text/plain", ["media": String(repeating: "x", count: 5 << 20)])
    #expect(try await google.open(link).text.hasSuffix("x\n[cut: only the first 5 MB were read]"))
    let image: [UInt8] = [0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a, 0]
    for (type, format) in [(Self.type + "drawing", "image/png"), ("image/png", "media")] {
      add(type)
      google.state.update { $0.files[Self.id]?.contents = [format: image] }
      #expect(
        try await google.open(link).images == [.init(mediaType: "image/png", bytes: image)])
    }
    add("application/zip", more: #", "size": "2000000""#)
    #expect(
      try await google.failure(of: link)
        == "Plan is neither text nor a supported image (application/zip, 2 MB).")
    add(Self.type + "form")
    #expect(try await google.failure(of: link).contains("Plan is a Google form"))
  }

  @Test func aFolderIsListedPageByPage() async throws {
    add(Self.type + "folder")
    google.state.update { state in
      for number in 1...4 {
        state.files["\(number)"] = .init(
          metadata: #""name": "f\#(number)", "mimeType": "text/plain", "size": "1500""#)
      }
    }
    let link = "https://drive.google.com/drive/u/0/folders/\(Self.id)"
    #expect(
      try await google.open(link).text == """
        \(Self.head)- f1 (text/plain, 2 KB)
        - Plan (folder): https://docs.google.com/x
        - f2 (text/plain, 2 KB)
        - f3 (text/plain, 2 KB)
        - f4 (text/plain, 2 KB)
        """)
    google.state.update { state in
      for number in 10...20 { state.files["\(number)"] = .init(metadata: #""name": "x""#) }
    }
    #expect(try await google.open(link).text.hasSuffix("\n[cut: there is more]"))
  }

  @Test func shortcutsAndResourceKeysAreFollowed() async throws {
    add(Self.type + "document", ["text/markdown": "Text"])
    google.state.update { state in
      state.files[Self.id]?.resourceKey = "0-key"
      state.files["shortcut-1"] = .init(
        metadata: """
          "name": "S", "mimeType": "\(Self.type)shortcut",
          "shortcutDetails": {"targetId": "\(Self.id)", "targetResourceKey": "0-key"}
          """)
    }
    let document = "https://docs.google.com/document/d/\(Self.id)"
    #expect(try await google.open("\(document)?resourcekey=0-key").text == Self.head + "Text")
    #expect(
      try await google.open("https://drive.google.com/open?id=shortcut-1").text == Self.head
        + "Text")
    #expect(
      try await google.failure(of: document)
        == "This does not exist on Google Drive, or is not shared with \(FakeGoogle.email).")
  }

  // MARK: Spreadsheets

  private func addSheets() {
    add(Self.type + "spreadsheet", ["text/csv": "a,b"])
    let sheet = { (id: Int, title: String, rows: Int, columns: Int) in
      #"{"properties": {"sheetId": \#(id), "title": "\#(title)", "gridProperties": {"rowCount": \#(rows), "columnCount": \#(columns)}}}"#
    }
    let chart = #"{"properties": {"sheetId": 3, "title": "Chart"}}"#
    let sheets = "\(sheet(0, "One", 5000, 28)), \(chart), \(sheet(7, "Ann's", 3, 300))"
    google.state.update {
      $0.sheets["/v4/spreadsheets/\(Self.id)"] = #"{"sheets": [\#(sheets)]}"#
      $0.sheets["/v4/spreadsheets/\(Self.id)/values:batchGet"] = """
        {"valueRanges": [{"values": [["a", "b,c"], [], ["say \\"x\\"", 5, true]]}, {"range": "x"}]}
        """
    }
  }

  @Test func allSheetsAreReadTheLinkedOneFirst() async throws {
    addSheets()
    let client = google.client
    let link = "https://docs.google.com/spreadsheets/d/\(Self.id)/edit?gid=7#gid=7"
    #expect(
      try await google.connector(client).open(link).text == """
        \(Self.head)## Ann's

        a,"b,c"

        "say ""x""\",5,TRUE
        [cut: only the first 100 of 300 columns]

        ## One

        No cell has a value.
        """)
    #expect(
      client.sent.last?.address.query
        == "ranges=%27Ann%27%27s%27%21A1%3ACV3&ranges=%27One%27%21A1%3AAB1000")
  }

  @Test func withoutTheSheetsAPIOnlyTheFirstSheetIsRead() async throws {
    addSheets()
    google.state.update {
      $0.errorOverrides["/v4/spreadsheets/\(Self.id)"] = (
        403, [:], #"{"error": {"status": "PERMISSION_DENIED"}}"#
      )
    }
    let link = "https://docs.google.com/spreadsheets/d/\(Self.id)"
    let text = Self.head + "Only the first sheet can be read:\n\na,b"
    #expect(try await google.open(link).text == text)
    google.state.update {
      $0.errorOverrides = [:]
      $0.sheets["/v4/spreadsheets/\(Self.id)/values:batchGet"] = String(
        repeating: " ", count: 9 << 20)
    }
    #expect(try await google.open(link).text == text)
  }

  @Test(arguments: [
    "https://docs.google.com/forms/d/\(id)/edit",
    "https://docs.google.com/document/d/e/2PACX-abcdefghi/pub",
    "https://docs.google.com/document/d/..%2F..%2Fabcdefghij",
    "https://drive.google.com/drive/my-drive",
    "https://docs.google.com.example.org/document/d/\(id)",
    "https://www.google.com/search?id=\(id)",
    "https://drive.google.com/open?id=abcdefghij%27",
    "https://docs.google.com:8443/document/d/\(id)",
  ])
  func ignoresOtherURLs(address: String) throws {
    let connector = try google.connector(google.client)
    #expect(try !connector.canOpen(#require(WebAddress(address))))
  }
}
