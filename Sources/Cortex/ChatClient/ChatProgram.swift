import Glibc
package import NIOCore
import ServiceKit

/// The entry point of `cortex-api chat`.
package enum ChatProgram {
  static let maximumQuestionBytes = 16 << 20

  /// On failure, prints the error to standard error and throws `ExitWithCode`.
  package static func run(
    _ configuration: ChatConfiguration, eventLoopGroup: any EventLoopGroup
  ) async throws {
    // Report a closed pipe as a write error instead of a signal.
    signal(SIGPIPE, SIG_IGN)
    var output = TerminalOutput()
    do {
      let question =
        configuration.question == "-"
        ? try read(STDIN_FILENO) : configuration.question
      guard question.contains(where: { !$0.isWhitespace }) else {
        throw ChatError(.refused, "The question is empty.")
      }
      var chat = try Chat(configuration, question: question, eventLoopGroup: eventLoopGroup)
      try await chat.run(&output)
    } catch let failure as ChatError {
      output.note("error: \(failure)")
      throw ExitWithCode(failure.kind.rawValue)
    }
  }

  /// Reads a file descriptor to its end.
  static func read(_ descriptor: Int32) throws(ChatError) -> String {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 64 << 10)
    while true {
      let count = Glibc.read(descriptor, &chunk, chunk.count)
      if count < 0, errno == EINTR { continue }
      guard count >= 0 else { throw ChatError(.refused, "Standard input cannot be read.") }
      if count == 0 { break }
      bytes += chunk[..<count]
      guard bytes.count <= maximumQuestionBytes else {
        throw ChatError(.refused, "The question is longer than \(maximumQuestionBytes) bytes.")
      }
    }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw ChatError(.refused, "The question is not UTF-8.")
    }
    return text
  }
}
