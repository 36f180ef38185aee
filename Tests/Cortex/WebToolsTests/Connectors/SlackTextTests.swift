import Testing

@testable import WebTools

@Suite struct SlackTextTests {
  @Test(arguments: [
    ("plain", "plain"), ("", ""), ("<@U1> and <@U2|ben> and <@U3>", "@ann and @ben and @U3"),
    ("<#C1|general> <#C2> <#C3|>", "#general #C2 #C3"),
    ("<!here> <!subteam^S1|@team> <!subteam^S1>", "@here @team @S1"),
    ("<!date^1392734382^{date}|February 18th>", "February 18th"),
    ("<https://a.b>", "https://a.b"), ("<https://a.b|https://a.b>", "https://a.b"),
    ("<https://a.b?c&amp;d|e &lt;f&gt;>", "[e <f>](https://a.b?c&d)"),
    ("<mailto:a@b.c|a@b.c> <tel:1|1>", "a@b.c 1"), ("&amp;lt; &lt;@U1&gt;", "&lt; <@U1>"),
    ("a < b", "a < b"), ("<>", ""), ("<|>", ""), ("<<@U1>", "<@ann"),
    ("*bold* :wave:", "*bold* :wave:"),
  ])
  func markupIsMadeReadable(text: String, readable: String) {
    #expect(SlackText.readable(text, names: ["U1": "ann"]) == readable)
  }
}
