import Agent
import NIOHTTP1
import Testing
import WebTools

@Suite struct SlackTests {
  private static let address = "https://team.slack.com/archives/C1/p1800000000000100"

  private let slack = FakeSlack(
    threads: [
      "1800000000.000100": [
        (
          "1800000000.000100",
          #""user": "U1", "text": "Look, <@U2>: <https://a.example/?b&amp;c|here>""#
        ),
        (
          "1800000060.000200",
          #""user": "U2", "text": "a &lt;b&gt; &amp;amp;", "reactions": [{"name": "+1", "count": 2}]"#
        ),
        (
          "1800000120.000300",
          #""bot_id": "B1", "username": "deploy", "text": "", "attachments": [{"title": "Done", "text": "all\ngood", "fallback": "x"}]"#
        ),
      ]
    ],
    users: [
      "U1": #"{"name": "ann1", "profile": {"display_name": "", "real_name": "Ann A."}}"#,
      "U2": #"{"name": "bob2", "profile": {"display_name": "bob"}}"#,
    ])

  private static let thread = """
    # Thread in #general

    ### Ann A., 2027-01-15 08:00 UTC

    Look, @bob: [here](https://a.example/?b&c)

    ### bob, 2027-01-15 08:01 UTC (the linked message)

    a <b> &amp;
    Reactions: :+1: 2

    ### deploy, 2027-01-15 08:02 UTC

    > Done
    > all
    > good
    """

  @Test(arguments: ["", "?thread_ts=1800000000.000100&cid=C1"])
  func aMessageIsReadWithItsWholeThread(query: String) async throws {
    let link = "https://team.slack.com/archives/C1/p1800000060000200\(query)"
    let text = try await slack.open(link).text
    #expect(text == Self.thread)
  }

  @Test func longThreadsAreReadPageByPage() async throws {
    var slack = slack
    slack.maximumPage = 15
    let messages = (0..<100).map { number in
      (time: "1800000\(100 + number).000100", fields: #""user": "U1", "text": "words \#(number).""#)
    }
    slack.threads = [messages[0].time: messages]
    let link = "https://team.slack.com/archives/C1/p1800000100000100"
    let client = slack.client
    let text = try await slack.connector(client).open(link).text
    #expect(contains(text, "words 0.", "words 1.", "words 74.", "[cut: the thread is longer]"))
    #expect(client.paths.filter { $0 == "/api/conversations.replies" }.count == 5)
    let late = try await slack.open("https://team.slack.com/archives/C1/p1800000190000100")
    #expect(contains(late.text, "words 74.", "(the linked message)\n\nwords 90."))
    slack.maximumPage = 1000
    #expect(try await slack.open(link).text.hasSuffix("words 99."))
  }

  @Test func cachesUserNames() async throws {
    let client = slack.client
    let connector = slack.connector(client)
    for _ in 0..<3 { _ = try await connector.open(Self.address) }
    #expect(client.paths.filter { $0 == "/api/users.info" }.count == 2)
  }

  @Test(arguments: [
    #"{"name": "x", "is_private": true}"#, #"{"name": "x", "is_private": false, "is_group": true}"#,
    #"{"is_im": true, "is_private": false}"#, #"{"is_mpim": true, "is_private": false}"#,
    #"{"name": "x"}"#, #"{"name": "x", "is_private": "false"}"#, "[]", "null",
  ])
  func readsOnlyPublicChannels(channel: String) async throws {
    var slack = slack
    slack.channels["C1"] = channel
    let client = slack.client
    let failure = try await slack.connector(client).failure(of: Self.address)
    #expect(failure.contains("private channel or a direct message"))
    #expect(client.paths == ["/api/conversations.info"])
  }

  // MARK: Files

  private func slack(withFile address: String, type: String = "text/plain") -> FakeSlack {
    var slack = slack
    let file = """
      {"id": "F1", "title": "notes", "mimetype": "\(type)", "size": 5, "is_public": true,
       "url_private": "\(address)", "permalink": "https://team.slack.com/files/U1/F1/notes"}
      """
    slack.files = ["F1": file]
    slack.threads = [
      "1800000000.000100": [
        ("1800000000.000100", #""user": "U1", "text": "", "files": [\#(file)]"#)
      ]
    ]
    slack.contents = ["https://files.slack.com/files-pri/T1-F1/notes": Array("a\nb".utf8)]
    return slack
  }

  @Test func textFilesAreReadWithTheirMessage() async throws {
    let slack = slack(withFile: "https://files.slack.com/files-pri/T1-F1/notes")
    let head = "File notes (text/plain, 5 bytes): https://team.slack.com/files/U1/F1/notes"
    #expect(try await slack.open(Self.address).text.hasSuffix("\(head)\n\n```\na\nb\n```"))
    for link in [
      "https://team.slack.com/files/U1/F1/notes", "https://files.slack.com/files-pri/T1-F1/notes",
    ] {
      #expect(try await slack.open(link).text == "notes:\n\na\nb")
    }
  }

  @Test(arguments: [
    "https://evil.example/files-pri/T1-F1/notes", "http://files.slack.com/files-pri/T1-F1/notes",
    "https://files.slack.com.evil.example/x", "https://files.slack.com:444/x", "x",
    "https://files.slack.com/files-pri/T1-F1/other",
  ])
  func sendsTheTokenOnlyToSlack(address: String) async throws {
    let slack = slack(withFile: address)
    let client = slack.client
    #expect(
      try await slack.connector(client).open(Self.address).text.hasSuffix("[it could not be read]"))
    #expect(
      client.sent.allSatisfy {
        ["https://slack.com", "https://files.slack.com"].contains("\($0.address.origin)")
      })
    #expect(
      try await slack.failure(of: "https://team.slack.com/files/U1/F1/notes")
        == "Slack does not let the bot read this file: it needs the scope files:read.")
  }

  @Test func listsImagesAndReturnsLinkedOnes() async throws {
    var slack = slack(withFile: "https://files.slack.com/files-pri/T1-F1/notes", type: "image/png")
    let bytes: [UInt8] = [0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a, 0]
    slack.contents = ["https://files.slack.com/files-pri/T1-F1/notes": bytes]
    #expect(try await slack.open(Self.address).text.hasSuffix("/files/U1/F1/notes"))
    let result = try await slack.open("https://team.slack.com/files/U1/F1/notes")
    #expect(result.images == [.init(mediaType: "image/png", bytes: bytes)])
    slack.files["F1"] = #"{"is_public": false, "url_private": "x"}"#
    #expect(
      try await slack.failure(of: "https://team.slack.com/files/U1/F1/notes")
        .contains("not in a public Slack channel"))
  }

  // MARK: Refusals

  @Test(
    arguments: [
      (200, [:], #"{"ok": false, "error": "channel_not_found"}"#, "cannot see this Slack channel"),
      (200, [:], #"{"ok": false, "error": "not_in_channel"}"#, "must invite it"),
      (
        200, [:], #"{"ok": false, "error": "missing_scope", "needed": "channels:read"}"#,
        "lacks the scope channels:read."
      ),
      (200, [:], #"{"ok": false, "error": "token_revoked"}"#, "rejected the token"),
      (200, ["retry-after": "30"], #"{"ok": false, "error": "ratelimited"}"#, "in 30 seconds."),
      (200, [:], #"{"ok": false, "error": "fatal_error"}"#, "Slack refused: fatal_error"),
      (200, [:], #"{"ok": false}"#, "Slack refused: unknown error"),
      (429, ["retry-after": "240"], "", "Try again in 4 minutes."),
      (503, [:], "", "server error (503)"),
      (302, ["location": "https://evil.example"], "", "refused (302)"),
      (200, [:], "<html>", "invalid JSON"), (200, [:], "[]", "unexpected JSON"),
      (200, [:], #"{"ok": "true"}"#, "unexpected JSON"),
    ] as [(Int, [String: String], String, String)])
  func explainsAPIErrors(
    status: Int, headers: [String: String], body: String, text: String
  ) async throws {
    for method in ["conversations.info", "conversations.replies"] {
      var slack = slack
      slack.errorOverrides[method] = (status, HTTPHeaders(headers.map { ($0, $1) }), body)
      let failure = try await slack.failure(of: Self.address)
      #expect(failure.contains(text), "\(failure)")
      #expect(!failure.contains(FakeSlack.token))
      // The message is still returned if user names are unavailable.
      slack.errorOverrides = ["users.info": (status, HTTPHeaders(headers.map { ($0, $1) }), body)]
      #expect(try await slack.open(Self.address).text.contains("### U1, 2027"))
    }
    #expect(
      try await slack.failure(of: "https://team.slack.com/archives/C1/p1900000000000100")
        .contains("no such message"))
  }

  @Test func boundsPagination() async throws {
    let text = String(repeating: "<", count: 200_000)
    let page =
      #"{"ok": true, "messages": [{"ts": "1800000000.000100", "text": "\#(text)"}, 5, {}], "#
      + #""response_metadata": {"next_cursor": "again"}}"#
    var slack = slack
    slack.errorOverrides["conversations.replies"] = (200, [:], page)
    let client = slack.client
    let result = try await slack.connector(client).open(Self.address).text
    #expect(result.utf8.count < 40_000)
    #expect(result.hasSuffix("[cut: the thread is longer]"))
    #expect(client.sent.count == 6)
  }

  @Test(arguments: [
    "https://slack.com/archives/C1/p1800000000000100", "https://team.slack.com/archives/C1",
    "https://team.slack.com/archives/C1/p18",
    "https://team.slack.com/archives/c1/p1800000000000100",
    "https://team.slack.com/archives/C1/p18000000000001x0", "https://team.slack.com/files/U1",
    "https://team.slack.com.example.org/archives/C1/p1800000000000100",
    "https://app.slack.com/client",
    "https://teamslack.com/archives/C1/p1800000000000100",
  ])
  func ignoresOtherURLs(address: String) throws {
    #expect(try !slack.connector(slack.client).canOpen(#require(WebAddress(address))))
  }
}
