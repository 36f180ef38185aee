import Agent
import HTTPClient
import NIOHTTP1
import Testing
import WebTools

@Suite struct GitHubDiscussionTests {
  private static func comment(_ id: Int) -> String {
    #"{"id": \#(id), "user": {"login": "bob"}, "created_at": "2027-01-02T03:04:05Z", "body": "words \#(id)."}"#
  }

  private func gitHub(comments: Int) -> FakeGitHub {
    FakeGitHub(
      answers: [
        "/issues/7": """
        {"title": "It\\nbreaks", "state": "closed", "state_reason": "not_planned", "body": "Always.",
         "user": {"login": "ann"}, "created_at": "2027-01-01T00:00:00Z",
         "labels": [{"name": "bug"}, {"name": "help wanted"}], "assignees": [{"login": "cem"}],
         "milestone": {"title": "1.0"}}
        """,
        "/issues/comments/150": Self.comment(150),
      ],
      lists: ["/issues/7/comments": (0..<comments).map { Self.comment($0 + 1) }])
  }

  @Test func anIssueIsReadWithItsComments() async throws {
    let text = try await gitHub(comments: 2).open("https://github.com/o/r/issues/7#issuecomment-2")
    #expect(
      text == """
        # It breaks

        Issue o/r#7 by ann, 2027-01-01 00:00 UTC, closed (not planned)
        Labels: bug, help wanted
        Assigned to: cem
        Milestone: 1.0

        Always.

        ## Comments

        ### bob, 2027-01-02 03:04 UTC

        words 1.

        ### bob, 2027-01-02 03:04 UTC (the linked comment)

        words 2.
        """)
    #expect(
      try await gitHub(comments: 0).open("https://github.com/o/r/pull/7/files")
        .hasSuffix("\n\nNo comments."))
  }

  @Test func readsTheFirstLastAndLinkedComments() async throws {
    let gitHub = gitHub(comments: 1234)
    let client = gitHub.client
    let link = "https://github.com/o/r/issues/7#issuecomment-150"
    let text = try await gitHub.connector(client).open(link).text
    #expect(
      contains(
        text, "words 1.", "words 100.", "[cut: 1000 comments]",
        "(the linked comment)\n\nwords 150.",
        "words 1101.", "words 1234."))
    #expect(!text.contains("words 101.") && !text.contains("words 1100."))
    #expect(client.sent.count == 5)
  }

  @Test func aPullRequestIsReadWithReviewsAndPatches() async throws {
    var gitHub = gitHub(comments: 1)
    gitHub.answers["/issues/7"] = """
      {"title": "Mend it", "state": "closed", "body": null, "user": {"login": "ann"},
       "created_at": "2027-01-01T00:00:00Z", "pull_request": {"url": "x"}}
      """
    gitHub.answers["/pulls/7"] = """
      {"merged": true, "head": {"label": "ann:mend"}, "base": {"ref": "main"}, "commits": 2,
       "changed_files": 3001}
      """
    gitHub.lists["/pulls/7/reviews"] = [
      #"{"user": {"login": "cem"}, "submitted_at": "2027-01-02T00:00:00Z", "state": "APPROVED", "body": "Good."}"#,
      #"{"user": {"login": "dee"}, "submitted_at": "2027-01-02T00:00:00Z", "state": "COMMENTED", "body": ""}"#,
    ]
    gitHub.lists["/pulls/7/comments"] = [
      #"{"user": {"login": "dee"}, "created_at": "2027-01-02T00:00:00Z", "path": "a.md", "line": 3, "body": "Why?"}"#
    ]
    let patch = String(repeating: "+x\\n", count: 10_000)
    gitHub.lists["/pulls/7/files"] =
      [
        #"{"filename": "a.md", "status": "modified", "additions": 1, "deletions": 0, "patch": "+```"}"#
      ]
      + (0..<150).map {
        #"{"filename": "\#($0)", "previous_filename": "z", "status": "renamed", "patch": "\#(patch)"}"#
      }
    let text = try await gitHub.open("https://github.com/o/r/pull/7")
    #expect(
      contains(
        text, "Pull request o/r#7 by ann, 2027-01-01 00:00 UTC, closed, merged\n",
        "From ann:mend into main, 2 commits\n", "No description.", "words 1.",
        "## Reviews\n\n### cem, 2027-01-02 00:00 UTC: approved\n\nGood.\n\n### dee,",
        " on a.md:3\n\nWhy?",
        "## Changed files (3001)\n\n### a.md (modified, +1 −0)\n\n````diff\n+```\n````",
        "### 0 (renamed from z)", "[cut: 13616 more bytes]", "[cut: 2901 more files]"))
    #expect(!text.contains("dee, 2027-01-02 00:00 UTC: "))
    #expect(text.utf8.count < 160 << 10)
  }

  @Test func commitsReleasesAndGistsAreRead() async throws {
    let hash = "0123456789abcdef0123456789abcdef01234567"
    let release =
      #"{"tag_name": "v1/a", "name": "One", "published_at": "2027-01-01T00:00:00Z", "#
      + #""body": "New.", "assets": [{"name": "x.zip", "size": 2000}]}"#
    let gitHub = FakeGitHub(answers: [
      "/commits/\(hash)": """
      {"sha": "\(hash)", "parents": [{"sha": "fedcba98765432100000"}], "author": {"login": "ann"},
       "commit": {"message": "Mend it\\n\\nBecause.", "author": {"date": "2027-01-01T00:00:00Z"}},
       "files": [{"filename": "a", "status": "added", "patch": "+a"}]}
      """,
      "/releases": "[\(release)]", "/releases/latest": release, "/releases/tags/v1/a": release,
      "/gists/\(hash)": """
      {"owner": {"login": "ann"}, "description": "Notes", "updated_at": "2027-01-01T00:00:00Z",
       "files": {"a.py": {"content": "print()", "truncated": true}}}
      """,
    ])
    #expect(
      contains(
        try await gitHub.open("https://github.com/o/r/commit/\(hash)"), "# Commit \(hash) of o/r",
        "By ann, 2027-01-01 00:00 UTC\nParents: fedcba987654\n\nMend it\n\nBecause.", "+a\n```"))
    for page in ["releases", "releases/latest", "releases/tag/v1/a"] {
      #expect(
        contains(
          try await gitHub.open("https://github.com/o/r/\(page)"),
          "## One\n\nTag v1/a, 2027-01-01 00:00 UTC\n\nNew.\n- file x.zip (2 KB)"))
    }
    #expect(
      contains(
        try await gitHub.open("https://gist.github.com/ann/\(hash)"),
        "# A gist of ann", "Notes", "## a.py\n\n```\nprint()\n```\n[cut by GitHub]"))
  }

  // MARK: Refusals

  @Test(
    arguments: [
      (
        403, ["x-ratelimit-remaining": "0", "x-ratelimit-reset": "1800000600"], "", "in 10 minutes."
      ),
      (429, ["x-ratelimit-remaining": "0", "x-ratelimit-reset": "never"], "", "in 60 seconds."),
      (403, ["retry-after": "90"], "", "in 90 seconds."),
      (403, ["retry-after": "-9223372036854775808"], "", "in a second."),
      (
        429, ["x-ratelimit-remaining": "0", "x-ratelimit-reset": "-9223372036854775808"], "",
        "Try again in"
      ),
      (403, [:], "You have exceeded a secondary rate limit.", "in 60 seconds."),
      (
        403, [:], "Resource protected by organization SAML", "may not read this on GitHub: Resource"
      ),
      (401, [:], "Bad credentials", "rejected the token"),
      (410, [:], "This issue was deleted", "was deleted on GitHub"),
      (451, [:], "Repository access blocked", "refused (451): Repository access blocked"),
      (502, [:], "", "server error (502)"),
    ] as [(Int, [String: String], String, String)])
  func explainsAPIErrors(
    status: Int, headers: [String: String], message: String, text: String
  ) async throws {
    let refusal = (status, HTTPHeaders(headers.map { ($0, $1) }), #"{"message": "\#(message)"}"#)
    let failure = try await FakeGitHub(refusal: refusal).failure(of: "https://github.com/o/r")
    #expect(failure.contains(text), "\(failure)")
    #expect(!failure.contains(FakeGitHub.token))
  }

  @Test(arguments: [
    "", "<html>", "[]", "{}", "5", "null", #"{"a": 1, "a": 2}"#, #"{"title": 5}"#,
    #"[{"name": 5}]"#, String(repeating: "[", count: 100_000),
    "\"" + String(repeating: "x", count: 9 << 20) + "\"",
  ])
  func toleratesMalformedResponses(body: String) async throws {
    let client = FakeWebClient { $0.payload(body) }
    let connector = FakeGitHub().connector(client)
    let hash = "0123456789abcdef0123456789abcdef01234567"
    for page in [
      "o/r", "o/r/tree/main", "o/r/tree/a/b", "o/r/issues/1", "o/r/commit/\(hash)", "o/r/releases",
      "o/r/releases/latest", "o/r/blob/a/b",
    ] {
      let link = try #require(WebLink("https://github.com/\(page)"))
      do {
        #expect(try await connector.open(link) { _ in }.text.utf8.count < 5 << 20)
      } catch {
        #expect(error is ToolError)
      }
    }
  }

  @Test func boundsPagination() async throws {
    let links: HTTPHeaders = [
      "link":
        #"<https://evil.example/?page=2>; rel="next", <https://evil.example/?page=999999>; rel="last""#
    ]
    let client = FakeWebClient { request in
      let isList = request.address.path.hasSuffix("comments")
      return request.payload(isList ? "[\(Self.comment(1))]" : #"{"title": "x"}"#, links)
    }
    let text = try await FakeGitHub().connector(client).open("https://github.com/o/r/issues/7").text
    #expect(text.contains("[cut: 99999600 comments]"))
    #expect(client.sent.count == 4)
    #expect(client.sent.allSatisfy { $0.address.origin.host == "api.github.com" })
  }

  @Test func supportsGitHubEnterprise() async throws {
    let client = FakeWebClient { $0.payload(#"{"title": "x"}"#) }
    let api = try #require(WebAddress("https://git.example.org/api/v3/"))
    let connector = GitHubConnector(client: client, token: "t", api: api, site: api.origin)
    _ = try? await connector.open("https://git.example.org/o/r/issues/7")
    #expect(client.paths.first == "/api/v3/repos/o/r/issues/7")
    #expect(try !connector.canOpen(#require(WebAddress("https://github.com/o/r"))))
    #expect(
      try !connector.canOpen(#require(WebAddress("https://raw.githubusercontent.com/o/r/a/b"))))
  }

  @Test func reportsAnUnresponsiveService() async throws {
    let api = try #require(WebAddress("https://api.github.com/unreachable"))
    let client = FakeWebClient { $0.payload("{}") }
    let connector = GitHubConnector(client: client, token: "t", api: api)
    let link = try #require(WebLink("https://github.com/o/unreachable"))
    await #expect(throws: ToolError("The request to GitHub failed: nobody answered in time")) {
      try await connector.open(link) { _ in }
    }
  }
}
