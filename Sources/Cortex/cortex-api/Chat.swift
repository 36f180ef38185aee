import ArgumentParser
import ChatClient
import NIOPosix
import ServiceKit

/// The `chat` subcommand: a command-line client for a running gateway.
struct Chat: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "chat",
    abstract: "Send a prompt to a running server and stream the response.",
    discussion: """
      The response goes to standard output, and everything else to standard error. The exit \
      status is 65 if the server rejects the request, 68 if it is unreachable, 69 if it cannot \
      respond, 70 if the response is truncated, 74 if the output cannot be written, 75 if the \
      request should be retried later, and 77 if the API key is missing or not authorized.
      """)

  @OptionGroup var options: ChatOptions

  func run() async throws {
    let configuration = try options.resolve(environment: ProcessEnvironment.current)
    try await ChatProgram.run(
      configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
  }
}
