import CLibFuzzer
import Dispatch
import FuzzTargets
import Glibc

/// Runs libFuzzer on the target that the variable `FUZZ_TARGET` names. The arguments are libFuzzer's.
@main
struct Fuzzer {
  private static let target: FuzzTarget = {
    let name = getenv("FUZZ_TARGET").map { String(cString: $0) } ?? ""
    guard let target = FuzzTarget(rawValue: name) else {
      print("FUZZ_TARGET must be one of:", FuzzTarget.allCases.map(\.rawValue))
      exit(64)
    }
    return target
  }()

  static func main() {
    _ = target
    var count = CommandLine.argc
    var arguments = Optional(CommandLine.unsafeArgv)
    exit(
      LLVMFuzzerRunDriver(&count, &arguments) { data, size in
        Fuzzer.run(Array(UnsafeBufferPointer(start: data, count: size)))
        return 0
      })
  }

  private static func run(_ input: [UInt8]) {
    let done = DispatchSemaphore(value: 0)
    // libFuzzer's callback is synchronous. The task stays on this thread unless it suspends.
    Task.immediate {
      do {
        _ = try await target.run(input)
      } catch {
        fatalError("\(error)")
      }
      done.signal()
    }
    done.wait()
  }
}
