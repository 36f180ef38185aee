import Core
import Glibc
import Subprocess
import SystemPackage

/// Reads PDF with `pdftotext` of poppler-utils: in the order of reading, since the layout of a page
/// mixes the lines of its columns.
package struct PDFToText: Sendable {
  package var executable = "pdftotext"
  /// For one document.
  package var timeout = Duration.seconds(30)
  /// Of the process's addresses, in KiB: small documents can ask for any amount.
  private static let memory = 1 << 20

  package init() {}

  /// - Returns: what the program has written, and a little more than `limit` at most.
  func run(_ document: [UInt8], limit: Int) async throws(ExtractionError) -> [UInt8] {
    _ = Self.ignoreBrokenPipes
    let end: End
    do {
      end = try await withDeadline(.now + timeout) { try await read(document, limit: limit) }
    } catch is DeadlinePassed {
      end = .timedOut
    } catch let error as SubprocessError where error.code == .executableNotFound {
      end = .missing
    } catch {
      throw Task.isCancelled
        ? ExtractionError(.cancelled, "Reading the PDF was cancelled.")
        : ExtractionError(.unreadable, "The PDF could not be read: \(error)")
    }
    if Task.isCancelled { throw ExtractionError(.cancelled, "Reading the PDF was cancelled.") }
    return try text(of: end)
  }

  private enum End {
    case text([UInt8])
    case missing
    case timedOut
    case failed(TerminationStatus)
  }

  private func text(of end: End) throws(ExtractionError) -> [UInt8] {
    switch end {
    case .text(let text): return text
    case .missing:
      throw ExtractionError(
        .missingProgram,
        "PDF cannot be read here: \(executable) is not installed (package poppler-utils).")
    case .timedOut:
      throw ExtractionError(.timedOut, "The PDF could not be read within \(timeout).")
    case .failed(.exited(3)):
      throw ExtractionError(.unreadable, "The PDF does not allow that its text is copied.")
    case .failed:
      throw ExtractionError(
        .unreadable, "The PDF cannot be read: it is broken, too large, or needs a password.")
    }
  }

  private func read(_ document: [UInt8], limit: Int) async throws -> End {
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
    // Killed by itself or by this.
    if result.terminationStatus.isSuccess || text.count > limit { return .text(text) }
    return result.terminationStatus == .exited(127) ? .missing : .failed(result.terminationStatus)
  }

  /// It may end before it has read everything.
  private static func write(_ document: [UInt8], to writer: StandardInputWriter) async {
    _ = try? await writer.write(document)
    try? await writer.finish()
  }

  /// A write to a process that has ended is an error then, not the end of this one. NIO has it so too.
  private static let ignoreBrokenPipes: Void = { signal(SIGPIPE, SIG_IGN) }()

  /// Through a shell, which can limit memory before the program runs. It knows nothing of this process:
  /// a document may have been made to take it over.
  private var configuration: Configuration {
    let path = getenv("PATH").map { String(cString: $0) } ?? "/usr/local/bin:/usr/bin:/bin"
    return Configuration(
      executable: .path("/bin/sh"),
      arguments: [
        "-c", "ulimit -v \(Self.memory); exec \"$0\" \"$@\"", executable, "-q", "-enc", "UTF-8",
        "-",
        "-",
      ],
      environment: .custom(["PATH": path]), workingDirectory: "/")
  }
}

/// The text of a document's pages, with their numbers if there are several.
enum PDFPages {
  /// - Parameter output: of `pdftotext`, which ends each page with a form feed.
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
