import Testing
import WebTools

@Suite struct GitHubFileTests {
  private let gitHub = FakeGitHub(
    states: [
      "main": [
        "README.md": "Hello", "a b/c#d.txt": "one\ntwo\r\nthree\nfour\n",
        "src/x.swift": "let x = 1",
        "src/readme": "About x", "data.json": #"[{"type": "file"}]"#,
      ],
      "feature/new/ui": ["src/x.swift": "let x = 2"], "feature/old": ["y": "old"],
      "v1/rc": ["y": "tagged"],
    ], tags: ["v1/rc"])

  @Test(arguments: [
    ("https://github.com/o/r/blob/main/src/x.swift", "let x = 1"),
    ("https://github.com/o/r/blob/main/data.json", #"[{"type": "file"}]"#),
    ("https://github.com/o/r/raw/main/a%20b/c%23d.txt", "one\ntwo\r\nthree\nfour\n"),
    ("http://www.github.com/o/r/blame/main/README.md?plain=1", "Hello"),
    ("https://github.com/o/r/blob/feature/new/ui/src/x.swift", "let x = 2"),
    ("https://github.com/o/r/blob/feature%2Fnew%2Fui/src/x.swift", "let x = 2"),
    ("https://github.com/o/r/blob/feature/old/y", "old"),
    ("https://github.com/o/r/blob/v1/rc/y", "tagged"),
    ("https://raw.githubusercontent.com/o/r/main/src/x.swift", "let x = 1"),
    ("https://raw.githubusercontent.com/o/r/feature/old/y", "old"),
  ])
  func readsFilesOnAnyBranchName(address: String, text: String) async throws {
    #expect(try await gitHub.open(address).hasSuffix(":\n\n\(text)"))
  }

  @Test func fragmentSelectsLines() async throws {
    let address = "https://github.com/o/r/blob/main/a%20b/c%23d.txt"
    let text = try await gitHub.open("\(address)#L2-L3")
    #expect(contains(text, "a b/c#d.txt of o/r at main, lines 2 to 3 of 4"))
    #expect(text.hasSuffix("\n\ntwo\r\nthree"))
    #expect(try await gitHub.open("\(address)#L4C2-L9C1").hasSuffix("\n\nfour"))
    #expect(try await gitHub.open("\(address)#L5").contains("has no line 5, only 4"))
    #expect(try await gitHub.open("\(address)#L0-Lx").hasSuffix("four\n"))
  }

  @Test func aDirectoryIsListedWithItsReadme() async throws {
    let text = try await gitHub.open("https://github.com/o/r/tree/main/src")
    #expect(
      text == """
        # src of o/r at main

        - readme (7 bytes)
        - x.swift (9 bytes)

        ## readme

        About x
        """)
    #expect(try await gitHub.open("https://github.com/o/r/blob/main/src") == text)
    let branch = try await gitHub.open("https://github.com/o/r/tree/feature/new/ui")
    #expect(branch.hasPrefix("# o/r at feature/new/ui\n\n- src/"))
  }

  @Test func summarizesARepository() async throws {
    var gitHub = gitHub
    gitHub.answers[""] = """
      {"full_name": "o/r", "description": "Things", "default_branch": "main", "language": "Swift",
       "license": {"name": "MIT License"}, "topics": ["a", "b"], "archived": true}
      """
    for address in ["https://github.com/o/r", "https://github.com/o/r.git"] {
      let text = try await gitHub.open(address)
      #expect(
        contains(
          text, "# o/r\n\nThings\n\n", "License: MIT License\nTopics: a, b\n", "Archived",
          "## Files\n\n- a b/\n- src/\n- README.md (5 bytes)\n", "## README.md\n\nHello"))
    }
    gitHub.states = [:]
    #expect(try await gitHub.open("https://github.com/o/r").hasSuffix("It is empty."))
  }

  @Test func reportsMissingResources() async throws {
    for path in [
      "blob/main/nothing", "tree/gone", "blob/feature/new/ui/nothing", "tree/feature/new",
    ] {
      let text = try await gitHub.failure(of: "https://github.com/o/r/\(path)")
      #expect(
        contains(text, " of o/r does not exist on GitHub, or the token has no access to it."))
    }
    #expect(
      try await gitHub.failure(of: "https://github.com/o/other")
        == "The repository o/other does not exist on GitHub, or the token has no access to it.")
  }

  @Test func truncatesLargeFilesAndRejectsBinaries() async throws {
    var gitHub = gitHub
    gitHub.states["main"] = [
      "long": String(repeating: "é", count: 3 << 20), "program": "\u{7F}ELF\0\0",
    ]
    let text = try await gitHub.open("https://github.com/o/r/blob/main/long")
    #expect(text.utf8.count < 5 << 20)
    #expect(!text.contains("\u{FFFD}"))
    #expect(text.hasSuffix("[cut: only the first 5 MB were read]"))
    #expect(
      try await gitHub.failure(of: "https://github.com/o/r/blob/main/program")
        == "program of o/r at main is neither text nor a supported image (6 bytes).")
  }

  @Test(arguments: [
    "https://github.com/", "https://github.com/o", "https://github.com/features/copilot",
    "https://github.com/o/r/wiki", "https://github.com/o/r/issues", "https://github.com/o/r/pull/x",
    "https://github.com/o/r/blob/main", "https://github.com/o/r/blob/main/%2e%2E/%2e%2e/x",
    "https://github.com/o/..%2f..%2fuser", "https://github.com/o/%2E%2E",
    "https://github.com/o/r%3F",
    "https://github.com.example.org/o/r", "https://example.org/o/r", "https://api.github.com/o/r",
    "https://github.com:8443/o/r", "https://gist.github.com/someone",
    "https://github.com/o/r/commit/main%0d", "https://github.com/o/r/issues/-1",
  ])
  func ignoresOtherURLs(address: String) throws {
    let connector = gitHub.connector(gitHub.client)
    #expect(try !connector.canOpen(#require(WebAddress(address))))
  }
}
