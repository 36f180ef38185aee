import ArgumentParser
import ExporterMerger
import ServiceKit
import Testing

@Suite struct MergerOptionsTests {
  private func parse(
    _ arguments: [String], _ environment: [String: String] = [:]
  ) throws -> MergerOptions {
    try MergerOptions.parse(arguments, environment: environment)
  }

  @Test func hasDefaults() throws {
    let options = try parse(["--url", "http://h/m"])
    #expect(options.address == .tcp(host: "", port: 8080))
    #expect(options.sources.map(\.label) == ["http://h/m"])
    #expect(options.timeout == nil)
    #expect(options.maximumBodyBytes == 67_108_864)
    #expect(options.maximumTotalBytes == 268_435_456)
    #expect(options.sourceLabel == "merger_url")
  }

  @Test func readsSourcesFromFlagsAndEnvironment() throws {
    let environment = ["MERGER_URLS": " http://a/ \n file:/b ", "ADDRESS": ":9"]
    #expect(try parse([], environment).sources.map(\.label) == ["http://a/", "file:/b"])
    #expect(try parse([], environment).address.port == 9)
    let flags = ["--url", "http://c/ unix:/d", "--url", "http://e/", "--address", ":7"]
    #expect(
      try parse(flags, environment).sources.map(\.label)
        == ["http://c/", "unix:/d:/metrics", "http://e/"])
    #expect(try parse(flags, environment).address.port == 7)
  }

  @Test func reportsAllErrorsWithoutSecrets() throws {
    let error = #expect(throws: UsageError.self) {
      try parse(
        ["--url", "ftp://me:secret@h/", "--timeout", "0", "--source-label", "a-b"],
        ["ADDRESS": "x"])
    }
    #expect(error?.errors.count == 4)
    #expect(error?.description.contains("secret") == false)
    #expect(throws: UsageError.self) { try parse([]) }
    #expect(throws: UsageError.self) { try parse([], ["MERGER_URLS": "http://a/ b"]) }
  }

  @Test func assignsTokenFilesToSources() throws {
    let urls = ["--url", "http://h/p?t=a http://h/p?t=b unix:/s"]
    let entries = "http://h/p?t=b=/one unix:/s=/two"
    let expected: [String?] = [nil, "/one", "/two"]
    let fromFlags = try parse(urls + ["--bearer-token-file", entries])
    #expect(fromFlags.sources.map(\.bearerTokenFile) == expected)
    let fromEnvironment = try parse(urls, ["BEARER_TOKEN_FILE": entries])
    #expect(fromEnvironment.sources.map(\.bearerTokenFile) == expected)
  }

  @Test(arguments: [
    "/secret", "http://h/=secret", "http://other/=/secret", "file:/f=/secret",
    "http://me:secret@i/=/token", "http://h/=/token http://h/=/secret",
  ])
  func rejectsATokenFileWithoutQuotingIt(entry: String) {
    let error = #expect(throws: UsageError.self) {
      try parse(["--url", "http://h/ file:/f http://me:secret@i/", "--bearer-token-file", entry])
    }
    #expect(error?.errors.count == 1)
    #expect(error?.description.contains("secret") == false)
  }

  @Test(arguments: [
    ("--ca-file", "http://h/=/ca"), ("--ca-file", "https://other/=/ca"),
    ("--certificate-file", "https://h/=/certificate"), ("--key-file", "https://h/=/key"),
  ])
  func rejectsTLSFilesThatWouldNotBeUsed(option: String, entry: String) {
    let error = #expect(throws: UsageError.self) {
      try parse(["--url", "http://h/ https://h/", option, entry])
    }
    #expect(error?.errors.count == 1)
  }

  @Test func anEmptySourceLabelDisablesIt() throws {
    #expect(try parse(["--url", "http://h/", "--source-label", ""]).sourceLabel.isEmpty)
  }

  @Test(arguments: ["le", "quantile", "__name__"])
  func rejectsReservedLabels(label: String) {
    #expect(throws: UsageError.self) {
      try parse(["--url", "http://h/", "--source-label", label])
    }
  }
}
