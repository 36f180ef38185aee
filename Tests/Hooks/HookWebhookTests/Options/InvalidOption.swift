import ServiceKit
import Testing

/// An invalid option value and a part of its expected error message.
struct InvalidOption: Sendable, CustomStringConvertible {
  let option: String
  let value: String
  let allowed: String

  init(_ option: String, _ value: String, _ allowed: String) {
    self.option = option
    self.value = value
    self.allowed = allowed
  }

  /// As a flag.
  var description: String { "--\(option)=\(value)" }

  /// The environment variable of the same option.
  var variable: String { String(option.uppercased().map { $0 == "-" ? "_" : $0 }) }

  /// Groups the cases so that each option appears once per group. Parsing is slow in debug builds,
  /// where ArgumentParser validates its definitions every time.
  static func batches(_ all: [InvalidOption]) -> [[InvalidOption]] {
    var batches: [[InvalidOption]] = []
    for invalid in all {
      let place = batches.firstIndex { !$0.contains { $0.option == invalid.option } }
      if let place { batches[place].append(invalid) } else { batches.append([invalid]) }
    }
    return batches
  }

  static func variables(_ batch: [InvalidOption]) -> [String: String] {
    Dictionary(batch.map { ($0.variable, $0.value) }) { $1 }
  }

  /// Expects one error per invalid value, which names the value and what is allowed.
  static func expect(
    _ faults: [OptionError], _ batch: [InvalidOption], areVariables: Bool = false,
    at location: SourceLocation = #_sourceLocation
  ) {
    #expect(faults.count == batch.count, "\(faults)", sourceLocation: location)
    for invalid in batch {
      let fault = faults.first { $0.option == "--" + invalid.option }
      #expect(fault?.value == invalid.value, "\(invalid)", sourceLocation: location)
      #expect(
        fault?.allowed.contains(invalid.allowed) == true, "\(invalid): \(fault?.allowed ?? "")",
        sourceLocation: location)
      #expect(fault?.description.contains("\n") == false, sourceLocation: location)
      #expect(fault?.variable == (areVariables ? invalid.variable : nil), sourceLocation: location)
    }
  }
}
