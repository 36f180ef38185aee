import ArgumentParser
import ChatClient
import NIOPosix
import ServiceKit

struct Ask: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "chat",
    abstract: "Ask a running server, and see the answer as it comes.",
    discussion: """
      The answer goes to standard output, all else to standard error. It ends with 65 if the \
      server refuses the question, 68 if nobody serves there, 69 if the server cannot answer, 70 if \
      the answer breaks off, 74 if it cannot be written, 75 if another time is better, and 77 \
      without a key that may do this.
      """)

  @OptionGroup var options: ChatOptions

  func run() async throws {
    var reader = OptionReader()
    let configuration = options.resolve(&reader)
    try reader.finish()
    try await ChatProgram.run(
      configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
  }
}
