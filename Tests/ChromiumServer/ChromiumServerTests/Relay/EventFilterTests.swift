import JSON
import NIOCore
import Testing
import WebSocket

@testable import ChromiumServer

@Suite struct EventFilterTests {
  private let view = ContextView(ContextOwnership(main: "OURS"))

  private func frame(_ text: String) -> ByteBuffer {
    var frame = ByteBuffer()
    WebSocketFrameHeader(opcode: .text, length: text.utf8.count).write(to: &frame)
    frame.writeString(text)
    return frame
  }

  private struct Outcome {
    var passed: [String] = []
    var commands: [String] = []
  }

  /// Passes browser messages through the filter in chunks of `size`.
  private func run(_ messages: [String], size: Int = 7) throws -> Outcome {
    var filter = EventFilter(MessageFilter(replies: view.replies, view: view))
    var scanner = WebSocketFrameScanner(sentBy: .server, maximumMessageBytes: 64 << 20)
    var bytes = ByteBuffer()
    for message in messages { bytes.writeImmutableBuffer(frame(message)) }
    var outcome = Outcome()
    var (unread, passed) = (ByteBuffer(), ByteBuffer())
    while let part = bytes.readSlice(length: min(size, bytes.readableBytes)),
      part.readableBytes > 0
    {
      unread.writeImmutableBuffer(part)
      while let chunk = try scanner.next(&unread) {
        for step in try filter.take(chunk) {
          switch step {
          case .pass(let bytes): passed.writeImmutableBuffer(bytes)
          case .command(let text): outcome.commands.append(text)
          }
        }
      }
    }
    while let head = try WebSocketFrameHeader.read(from: &passed, sentBy: .server) {
      outcome.passed.append(passed.readString(length: head.length) ?? "")
    }
    return outcome
  }

  private func event(_ name: String, _ target: String, _ context: String?) -> String {
    let context = context.map { #","browserContextId":"\#($0)""# } ?? ""
    return #"{"method":"Target.\#(name)","params":{"sessionId":"S-\#(target)","#
      + #""targetInfo":{"targetId":"\#(target)","type":"page"\#(context)}}}"#
  }

  @Test(arguments: [1, 7, 1000])
  func foreignTargetsAreHidden(_ size: Int) throws {
    let mine = event("targetCreated", "A", "OURS")
    let other = #"{"method":"Page.loadEventFired","params":{"timestamp":1},"sessionId":"S-A"}"#
    let cleanedUp = #"{"method":"Target.targetDestroyed","params":{"targetId":"B"}}"#
    let end = #"{"method":"Target.targetDestroyed","params":{"targetId":"A"}}"#
    let outcome = try run(
      [
        event("targetCreated", "B", "THEIRS"), mine, event("targetInfoChanged", "B", "THEIRS"),
        other, event("targetCreated", "C", nil), cleanedUp, end,
      ], size: size)
    #expect(outcome.passed == [mine, other, end])
    #expect(outcome.commands.isEmpty)
  }

  @Test func twoDiscoveringSessionsLearnOnlyOfTheEndOfOwnTargets() throws {
    func life(of target: String, in context: String) -> [String] {
      let ends = ["targetCrashed", "targetDestroyed"].map {
        #"{"method":"Target.\#($0)","params":{"targetId":"\#(target)"}}"#
      }
      return ([event("targetCreated", target, context)] + ends).flatMap { [$0, $0] }
    }
    let own = life(of: "A", in: "OURS")
    #expect(try run(life(of: "B", in: "THEIRS") + own).passed == own)
    #expect(!view.owns(target: "A") && !view.isAnnounced(target: "A"))
  }

  @Test func autoAttachedForeignPagesAreDetached() throws {
    let mine = event("attachedToTarget", "A", "OURS")
    let outcome = try run([
      event("attachedToTarget", "B", "THEIRS"), mine,
      #"{"id":-1000000001,"result":{}}"#,
      #"{"method":"Target.detachedFromTarget","params":{"sessionId":"S-B","targetId":"B"}}"#,
    ])
    #expect(outcome.passed == [mine])
    let command = try #require(outcome.commands.first)
    let root = try JSONDocument(parsing: Array(command.utf8)).root
    #expect(try root.field("id")?.integer.map(PendingReplies.reservedIDs.contains) == true)
    #expect(try root.field("method")?.string == "Target.detachFromTarget")
    #expect(try root.field("params", "sessionId")?.string == "S-B")
    #expect(outcome.commands.count == 1)
  }

  @Test func aForeignPageThatCrashesBeforeItIsDetachedStaysHidden() throws {
    let crashes = ["S-A", "S-B"].map {
      #"{"method":"Inspector.targetCrashed","params":{},"sessionId":"\#($0)"}"#
    }
    let mine = event("attachedToTarget", "A", "OURS")
    let outcome = try run([mine, event("attachedToTarget", "B", "THEIRS")] + crashes)
    #expect(outcome.passed == [mine, crashes[0]])
  }

  @Test func foreignPagesAreDetachedThroughTheirParentSession() throws {
    let attached = event("attachedToTarget", "B", "THEIRS").dropLast() + #","sessionId":"ROOT"}"#
    let outcome = try run([String(attached)])
    let command = try #require(outcome.commands.first)
    let root = try JSONDocument(parsing: Array(command.utf8)).root
    #expect(try root.field("sessionId")?.string == "ROOT")
    #expect(try root.field("params", "sessionId")?.string == "S-B")
  }

  @Test func longTargetListsAreFiltered() throws {
    let url = String(repeating: "x", count: 10 << 20)
    let id = try #require(view.replies.add(.targets, client: 1))
    let outcome = try run(
      [
        #"{"id":\#(id),"result":{"targetInfos":[{"targetId":"B","browserContextId":"THEIRS","#
          + #""url":"\#(url)"}]}}"#
      ], size: 1 << 20)
    #expect(outcome.passed == [#"{"id":1,"result":{"targetInfos":[]}}"#])
  }

  @Test func aSecondBrowserSessionIsVisible() throws {
    let attached = event("attachedToTarget", "R", nil).replacing("page", with: "browser")
    let outcome = try run([attached])
    #expect(outcome.passed == [attached] && outcome.commands.isEmpty)
    #expect(view.isBrowserTarget(session: "S-R"))
  }

  @Test func listsContainOnlyTheClientsObjects() throws {
    view.add(context: "MORE")
    let targets = [("A", "OURS"), ("B", "THEIRS"), ("C", "MORE")].map {
      #"{"targetId":"\#($0.0)","browserContextId":"\#($0.1)"}"#
    }
    let first = try #require(view.replies.add(.targets, client: 1))
    let second = try #require(view.replies.add(.contexts, client: 2))
    let third = try #require(view.replies.add(.newContext, client: 1))
    let outcome = try run([
      #"{"id":1,"result":{"another":"reply of the same number"}}"#,
      #"{"id":\#(first),"result":{"targetInfos":[\#(targets.joined(separator: ","))]}}"#,
      #"{"id":\#(second),"result":{"browserContextIds":["OURS","THEIRS","MORE"]}}"#,
      #"{"id":\#(third),"result":{"browserContextId":"NEW"}}"#,
      // A reply that is not pending.
      #"{"id":\#(first),"result":{"targetInfos":[\#(targets[1])]}}"#,
    ])
    #expect(
      outcome.passed == [
        #"{"id":1,"result":{"another":"reply of the same number"}}"#,
        #"{"id":1,"result":{"targetInfos":[\#(targets[0]),\#(targets[2])]}}"#,
        #"{"id":2,"result":{"browserContextIds":["MORE"]}}"#,
        #"{"id":1,"result":{"browserContextId":"NEW"}}"#,
      ])
    #expect(view.owns(target: "A") && view.owns(target: "C") && !view.owns(target: "B"))
    #expect(view.owns(context: "NEW"))
  }

  @Test func largeUnrelatedMessagesAreStreamed() throws {
    let text = String(repeating: "x", count: 1 << 20)
    let messages = [
      #"{"id":1,"result":{"data":"\#(text)"}}"#,
      #"{"method":"Network.dataReceived","params":{"data":"\#(text)"}}"#,
    ]
    #expect(try run(messages, size: 1 << 14).passed == messages)
  }

  private func wrapped(_ message: String, depth: Int) -> String {
    guard depth > 0 else { return message }
    var writer = JSONWriter()
    writer.string(wrapped(message, depth: depth - 1))
    return #"{"method":"Target.receivedMessageFromTarget","params":{"sessionId":"N\#(depth)","#
      + #""message":\#(writer.string),"targetId":"A"}}"#
  }

  @Test(arguments: [1, 2, 4])
  func messagesOfNonFlatSessionsAreFiltered(_ depth: Int) throws {
    let list = try #require(view.replies.add(.targets, client: 1))
    let refused = try #require(view.replies.add(.refusal(code: -1, reason: "no"), client: 2))
    let mine = event("targetCreated", "A", "OURS")
    let large = #"{"id":3,"result":{"data":"\#(String(repeating: "x", count: 10_000))"}}"#
    let messages = [
      mine, event("targetCreated", "B", "THEIRS"), event("attachedToTarget", "B", "THEIRS"),
      #"{"id":\#(list),"result":{"targetInfos":[{"targetId":"B","browserContextId":"THEIRS"}]}}"#,
      #"{"id":\#(refused),"result":{}}"#, large,
    ]
    let expected = [
      mine, #"{"id":1,"result":{"targetInfos":[]}}"#,
      #"{"id":2,"error":{"code":-1,"message":"no"}}"#, large,
    ]
    let outcome = try run(messages.map { wrapped($0, depth: depth) })
    #expect(outcome.passed == expected.map { wrapped($0, depth: depth) })
    var command = try #require(outcome.commands.first)
    for level in (1...depth).reversed() {
      let root = try JSONDocument(parsing: Array(command.utf8)).root
      #expect(try root.field("params", "sessionId")?.string == "N\(level)")
      command = try root.field("params", "message")?.string ?? ""
    }
    #expect(command.contains("Target.detachFromTarget") && command.contains("S-B"))
  }

  @Test func errorsOfCommandsPass() throws {
    let id = try #require(view.replies.add(.newTarget, client: 5))
    let outcome = try run([#"{"id":\#(id),"error":{"code":-32000,"message":"no"}}"#])
    #expect(outcome.passed == [#"{"id":5,"error":{"code":-32000,"message":"no"}}"#])
  }
}
