import Core
import JSON
import LLMProtocols
import Logging
import Synchronization

/// Runs the tool calls of one model response (a round) concurrently, each with a timeout. A failure
/// becomes a result that the model can read.
struct ToolRunner: Sendable {
  let tools: ToolRegistry
  let egress: EgressPolicy
  let limits: AgentLimits
  let store: (any AgentStore)?
  let logger: Logger
  let report: @Sendable (ToolReport) -> Void

  private typealias IndexedCall = (offset: Int, element: AccumulatedChoice.ToolCall)

  /// What the user should know about a call.
  enum Message: Sendable {
    case progress(String)
    /// Says that a call was refused or restricted, and why.
    case notice(String)
  }

  private enum Event: Sendable {
    case message(Message)
    case result(Int, ToolOutput)
  }

  /// Returns the results in call order. `tell` receives messages as they arise.
  func run(
    _ calls: [AccumulatedChoice.ToolCall], before deadline: ContinuousClock.Instant,
    tell: (Message) async throws -> Void
  ) async throws -> [ToolOutput] {
    var results = [ToolOutput](
      repeating: note("This call was skipped: too many at once. Call it again."),
      count: calls.count)
    let (events, send) = AsyncStream<Event>.makeStream(bufferingPolicy: .unbounded)
    let accepted = calls.prefix(limits.maximumCallsPerRound).enumerated()
    return try await withThrowingTaskGroup(of: Void.self) { group in
      // Leave the caller's event loop, because extracting a long page is CPU-intensive.
      group.addTask(executorPreference: globalConcurrentExecutor) {
        await runAll(Array(accepted), before: deadline, send)
        send.finish()
      }
      for await next in events {
        switch next {
        case .message(let message): try await tell(message)
        case .result(let index, let result): results[index] = result
        }
      }
      try await group.waitForAll()
      try Task.checkCancellation()
      return results
    }
  }

  private func runAll(
    _ calls: [IndexedCall], before deadline: ContinuousClock.Instant,
    _ send: AsyncStream<Event>.Continuation
  ) async {
    var pendingSequences = sequences(calls).makeIterator()
    await withTaskGroup(of: Void.self) { group in
      func begin() {
        guard let sequence = pendingSequences.next() else { return }
        group.addTask {
          for (index, call) in sequence {
            let result = await run(call, before: deadline) { send.yield(.message($0)) }
            send.yield(.result(index, result))
          }
        }
      }
      for _ in 0..<limits.maximumParallelCalls { begin() }
      for await _ in group { begin() }
    }
  }

  /// Groups the calls of each sequential tool. Every other call forms its own group.
  private func sequences(_ calls: [IndexedCall]) -> [[IndexedCall]] {
    var sequences: [[IndexedCall]] = []
    var indices: [String: Int] = [:]
    for call in calls {
      let name = call.element.name
      if let index = indices[name] {
        sequences[index].append(call)
        continue
      }
      if tools[name]?.definition.isSequential == true { indices[name] = sequences.count }
      sequences.append([call])
    }
    return sequences
  }

  private func run(
    _ call: AccumulatedChoice.ToolCall, before deadline: ContinuousClock.Instant,
    tell: @escaping @Sendable (Message) -> Void
  ) async -> ToolOutput {
    let start = ContinuousClock.now
    var target: ToolTarget?
    let (result, outcome) = await outcome(of: call, target: &target, before: deadline, tell: tell)
    // Keep names that the model invented out of metric labels.
    let name = tools[call.name] == nil ? "unknown" : call.name
    report(ToolReport(tool: name, target: target, outcome: outcome, duration: .now - start))
    return result
  }

  private func outcome(
    of call: AccumulatedChoice.ToolCall, target: inout ToolTarget?,
    before deadline: ContinuousClock.Instant, tell: @escaping @Sendable (Message) -> Void
  ) async -> (ToolOutput, ToolReport.Outcome) {
    let name = call.name.oneLine(to: 64)
    guard let tool = tools[call.name] else {
      let reason = "it does not exist, or this agent has not been given it."
      tell(.notice("\(name) was refused: \(reason)"))
      let available = tools.names.joined(separator: ", ")
      return (note("Unknown tool \"\(name)\": \(reason) Available tools: \(available)."), .refused)
    }
    let text = call.arguments.isEmpty ? "{}" : call.arguments
    guard var arguments = try? JSONValue(parsing: text), arguments.object != nil else {
      return (
        note("The arguments are not a JSON object. Send one that fits the schema."), .refused
      )
    }
    target = tool.target(of: arguments)
    let host = target?.host.oneLine(to: 100) ?? ""
    if let reason = target.flatMap(egress.refusal) {
      tell(.notice("\(name) on \(host) was refused: \(reason)"))
      return (note("Refused: \(reason) Do not try to get around this."), .refused)
    }
    do {
      var offset: Int?
      if tool.definition.isPaged {
        offset = try ToolArguments(arguments).integer("offset", in: 0...Int(Int32.max)) ?? 0
        arguments["offset"] = nil
      }
      let progress = BoundedProgress { tell(.progress($0)) }
      var (result, outcome) = try await result(of: tool, arguments, target, before: deadline) {
        progress.report($0)
      }
      if let account = target?.missingAccount {
        let notice =
          "\(host) was read without the account \(account), which this agent lacks."
        tell(.notice(notice))
        result.preamble = "[\(notice)]\n" + result.preamble
      }
      var output = ToolOutput(result, capacity: limits.maximumResultBytes, offset: offset)
      output.hasSucceeded = true
      return (output, outcome)
    } catch let failure as ToolError {
      if let account = target?.missingAccount {
        let reason =
          "this agent lacks the account \(account), which needs its grant and account-agent/MODEL."
        tell(.notice("\(name) on \(host) has failed, and \(reason)"))
        return (
          note("Failed: \(failure.description) Also, \(reason)", source: failure.source), .failed
        )
      }
      return (note("Failed: \(failure.description)", source: failure.source), .failed)
    } catch is DeadlineExceededError {
      return (note("Failed: the call timed out. Request less, or try another way."), .timedOut)
    } catch {
      if !(error is CancellationError) {
        logger.warning(
          "A tool call failed", metadata: ["tool": "\(call.name)", "error": "\(error)"])
      }
      return (note("Failed: the tool is currently unavailable."), .failed)
    }
  }

  /// Returns the cached result, or calls the tool.
  private func result(
    of tool: any AgentTool, _ arguments: JSONValue, _ target: ToolTarget?,
    before deadline: ContinuousClock.Instant, progress: @escaping @Sendable (String) -> Void
  ) async throws -> (ToolResult, ToolReport.Outcome) {
    let key = ToolResultCache.secret(tool.definition.name, arguments, target: target)
    let isCacheable = tool.definition.isCacheable && limits.cacheTTL > .zero
    if isCacheable, let cached = await store?.read(key).flatMap(ToolResultCache.decode) {
      return (cached, .cached)
    }
    let result = try await withDeadline(min(deadline, .now + limits.toolTimeout)) {
      try await tool.call(arguments, progress: progress)
    }
    if isCacheable, result.isCacheable, result.images.isEmpty,
      result.text.utf8.count <= ToolResultCache.maximumTextBytes
    {
      await store?.write(ToolResultCache.encode(result), under: key, for: limits.cacheTTL)
    }
    return (result, .done)
  }

  private func note(_ text: String, source: String? = nil) -> ToolOutput {
    ToolOutput(ToolResult(text, source: source), capacity: limits.maximumResultBytes)
  }
}

/// Limits the number and length of progress messages, which may come from untrusted servers.
private final class BoundedProgress: Sendable {
  private static let maximumMessages = 100
  private static let maximumBytes = 200

  private let count = Atomic(0)
  private let send: @Sendable (String) -> Void

  init(_ send: @escaping @Sendable (String) -> Void) { self.send = send }

  func report(_ text: String) {
    guard count.add(1, ordering: .relaxed).newValue <= Self.maximumMessages else { return }
    send(text.oneLine(to: Self.maximumBytes))
  }
}
