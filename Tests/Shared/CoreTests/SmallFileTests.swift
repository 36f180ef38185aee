import Core
import FoundationEssentials
import LocalServers
import Testing

@Suite struct SmallFileTests {
  private func read(_ bytes: [UInt8]) async throws -> [UInt8] {
    try await withTemporaryDirectory { directory in
      try Data(bytes).write(to: URL(filePath: "\(directory)/file"))
      return try SmallFile.read("\(directory)/file", limit: 100)
    }
  }

  @Test func onlyALeadingByteOrderMarkIsDropped() async throws {
    #expect(try await read(Array("\u{FEFF}a\u{FEFF}\n".utf8)) == Array("a\u{FEFF}\n".utf8))
  }

  @Test func textInUTF16IsRefusedByName() async throws {
    let failure = await #expect(throws: SmallFile.Failure.self) {
      try await read([0xFF, 0xFE, 0x61, 0])
    }
    #expect(failure?.reason.contains("UTF-16") == true)
  }

  @Test(arguments: ["", "\n", "\n\n", "\r\n", "\r\n\r\n", "\r"])
  func aSecretKeepsAllButItsFinalLineEnds(end: String) throws {
    #expect(try SmallFile.secret(of: Array(" a\nb \(end)".utf8)) == " a\nb ")
    #expect(throws: SmallFile.Failure.self) { try SmallFile.secret(of: Array(end.utf8)) }
  }
}
