import Core
import Glibc
import Subprocess
import SystemPackage

/// Extracts the text of a downloaded PDF for the model, with `pdftotext` from poppler-utils. It
/// uses reading order, because layout mode interleaves columns.
enum PDFToText {
  /// The timeout per document.
  private static let timeout = Duration.seconds(30)
  /// The address space limit in KiB. A small document can demand any amount of memory.
  private static let memoryLimitKiB = 1 << 20

  private static let notInstalled = ExtractionError(
    .missingProgram, "PDF cannot be read here: pdftotext is not installed (package poppler-utils).")

  /// Returns the program's output, which may exceed `limit` by one buffer.
  static func run(_ document: [UInt8], limit: Int) async throws(ExtractionError) -> [UInt8] {
    _ = ignoreBrokenPipes
    do {
      let text = try await withDeadline(.now + timeout) { try await read(document, limit: limit) }
      try Task.checkCancellation()
      return text
    } catch _ where Task.isCancelled {
      throw ExtractionError(.cancelled, "Reading the PDF was cancelled.")
    } catch is DeadlineExceededError {
      throw ExtractionError(.timedOut, "The PDF could not be read within \(timeout).")
    } catch let error as SubprocessError where error.code == .executableNotFound {
      throw notInstalled
    } catch let error as ExtractionError {
      throw error
    } catch {
      throw ExtractionError(.unreadable, "The PDF could not be read: \(error)")
    }
  }

  private static func read(_ document: [UInt8], limit: Int) async throws -> [UInt8] {
    let result = try await Subprocess.run(
      configuration, input: .inputWriter, output: .sequence, error: .discarded
    ) { execution in
      async let isWritten: Void = Self.write(document, to: execution.standardInputWriter)
      var text: [UInt8] = []
      for try await buffer in execution.standardOutput {
        buffer.withUnsafeBytes { text += $0 }
        if text.count > limit {
          try? execution.send(signal: .kill)
          break
        }
      }
      await isWritten
      return text
    }
    let text = result.closureResult
    // Output beyond the limit means that the process was killed above.
    if result.terminationStatus.isSuccess || text.count > limit { return text }
    switch result.terminationStatus {
    case .exited(127): throw notInstalled
    case .exited(3): throw ExtractionError(.unreadable, "The PDF does not permit copying its text.")
    default:
      throw ExtractionError(
        .unreadable, "The PDF cannot be read: it is damaged, too large, or needs a password.")
    }
  }

  /// Ignores errors, because the process may exit before it has read all input.
  private static func write(_ document: [UInt8], to writer: StandardInputWriter) async {
    _ = try? await writer.write(document)
    try? await writer.finish()
  }

  /// Makes a write to an exited process fail instead of killing this one. NIO does the same.
  private static let ignoreBrokenPipes: Void = { signal(SIGPIPE, SIG_IGN) }()

  /// Uses a shell to set the memory limit. Only `PATH` is passed on, because a malicious document
  /// may compromise the process.
  private static var configuration: Configuration {
    let path = getenv("PATH").map { String(cString: $0) } ?? "/usr/local/bin:/usr/bin:/bin"
    return Configuration(
      executable: .path("/bin/sh"),
      arguments: ["-c", "ulimit -v \(memoryLimitKiB); exec pdftotext -q -enc UTF-8 - -"],
      environment: .custom(["PATH": path]), workingDirectory: "/")
  }
}

/// Formats PDF text, with page numbers if there are several pages.
enum PDFPages {
  /// `output` comes from `pdftotext`, which ends each page with a form feed.
  static func text(_ output: [UInt8]) -> String {
    var pages = output.split(separator: 0x0c, omittingEmptySubsequences: false)
    if pages.last?.allSatisfy(\.isHTMLSpace) == true { pages.removeLast() }
    var text = ""
    for (index, page) in pages.enumerated() {
      if pages.count > 1 { text += "\(text.isEmpty ? "" : "\n")[page \(index + 1)]\n" }
      var isBlank = true
      for line in String(decoding: page, as: UTF8.self).split(
        omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      {
        let isEmpty = line.allSatisfy(\.isWhitespace)
        if !isEmpty { text += "\(line)\n" } else if !isBlank { text += "\n" }
        isBlank = isEmpty
      }
      while text.hasSuffix("\n\n") { text.removeLast() }
    }
    while text.last == "\n" { text.removeLast() }
    return text
  }
}
