import Foundation
import FuzzTargets
import LocalServers
import Testing

/// Runs the fuzzer's seeds, and the inputs with which it has found bugs.
@Suite struct CorpusTests {
  @Test(arguments: FuzzTarget.allCases)
  func propertiesHoldForTheCorpus(_ target: FuzzTarget) async throws {
    let folder = "\(Repository.root)/Tests/Fuzzing/corpus/\(target.rawValue)"
    var accepted = 0
    for name in try FileManager.default.contentsOfDirectory(atPath: folder).sorted() {
      let input = Array(try Data(contentsOf: URL(filePath: "\(folder)/\(name)")))
      await #expect(throws: Never.self, "\(name)") {
        if try await target.run(input) { accepted += 1 }
      }
    }
    #expect(accepted > 0, "the fuzzer needs a valid input to start from")
  }
}
