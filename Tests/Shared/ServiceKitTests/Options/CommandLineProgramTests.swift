import ArgumentParser
import ServiceKit
import Testing

private struct Root: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "root", abstract: "A root.", version: "1.2.3",
    subcommands: [Serve.self, Flags.self], defaultSubcommand: Serve.self)
}

/// Reports its parsed arguments as an error message.
private struct Flags: ParsableCommand {
  @Flag(name: .shortAndLong) var plain = false
  @Flag(inversion: .prefixedNo) var invertible: Bool?
  @Option(parsing: .unconditional) var text = "-"
  @Argument var words: [String] = []

  func run() throws {
    let values = ["\(plain)", invertible?.description ?? "unset", text] + words
    throw ValidationError(values.joined(separator: " "))
  }
}

private struct Serve: AsyncParsableCommand {
  static let configuration = CommandConfiguration(abstract: "Serves.")

  @Option("port", .integer(in: 1...65535), help: "The port.") var port = 1
  @Option var ending: String?
  @OptionGroup var logging: LoggingOptions

  struct UnexpectedError: Error, CustomStringConvertible { let description = "odd\nthing" }

  func run() async throws {
    switch ending {
    case "fatal": throw FatalError("127.0.0.1:1 is in use: stop it", code: .addressInUse)
    case "exit": throw ExitWithCode(42)
    case "late": throw UsageError("port", value: "\(port)", allowed: "a free port")
    case "odd": throw UnexpectedError()
    default: return
    }
  }
}

@Suite struct CommandLineProgramTests {
  private func run(_ arguments: String..., environment: [String: String] = [:]) async -> (
    code: Int32, output: String, errors: String
  ) {
    var output = ""
    var errors = ""
    let code = await CommandLineProgram.run(
      Root.self, arguments: arguments, environment: environment, output: { output += $0 },
      errors: { errors += $0 })
    return (code, output, errors)
  }

  @Test func successPrintsNothing() async {
    #expect(await run("serve") == (0, "", ""))
  }

  @Test func everyWrongOptionIsOneLineAndCode64() async {
    #expect(
      await run("serve", "--port", "0", "--log-level", "loud") == (
        64, "",
        """
        error: --port: invalid value '0'; allowed: a whole number from 1 to 65535
        error: --log-level: invalid value 'loud'; allowed: trace, debug, info, notice, warning, \
        error, critical

        """
      ))
  }

  @Test(arguments: [
    ["serve", "--nonsense"], ["serve", "extra"], ["serve", "--port"], ["nonsense"],
  ])
  func theParsersOwnErrorsAreOneLineWithoutUsage(arguments: [String]) async {
    var errors = ""
    let code = await CommandLineProgram.run(
      Root.self, arguments: arguments, output: { _ in Issue.record("output") },
      errors: { errors += $0 })
    #expect(code == 64)
    #expect(errors.hasPrefix("error: ") && errors.split(separator: "\n").count == 1)
    #expect(errors.contains(arguments.last ?? "") && !errors.contains("USAGE"))
  }

  @Test(arguments: [["--help"], ["serve", "--help"], ["help", "serve"]])
  func helpGoesToOutput(arguments: [String]) async {
    var output = ""
    let code = await CommandLineProgram.run(
      Root.self, arguments: arguments, output: { output += $0 },
      errors: { _ in Issue.record("error") })
    #expect(code == 0 && output.contains("USAGE: root"))
    #expect(output.contains("--port") == arguments.contains("serve"))
  }

  @Test func helpShowsTheDeclaredDefaultsWhateverTheEnvironment() async {
    let help = await run("serve", "--help", environment: ["PORT": "4711", "LOG_LEVEL": "loud"])
    #expect(await run("serve", "--help") == help)
    #expect(help.code == 0 && help.output.contains("The port (default: 1)."))
  }

  @Test func aLateErrorNamesTheVariable() async {
    #expect(
      await run("serve", "--ending", "late", environment: ["PORT": "2"]) == (
        64, "",
        "error: --port (from the environment variable PORT): invalid value '2'; "
          + "allowed: a free port\n"
      ))
  }

  @Test func aCommandIgnoresTheVariablesOfTheDefaultSubcommand() async {
    #expect(await run("flags", environment: ["PORT": "x"]).errors == "error: false unset -\n")
  }

  @Test func theVersionGoesToOutput() async {
    #expect(await run("--version") == (0, "1.2.3\n", ""))
    #expect(await run("serve", "--version") == (0, "1.2.3\n", ""))
  }

  @Test func fatalErrorsAreOneLineAndCode1() async {
    #expect(
      await run("serve", "--ending", "fatal") == (1, "", "error: 127.0.0.1:1 is in use: stop it\n"))
    #expect(await run("serve", "--ending", "odd") == (1, "", "error: odd thing\n"))
  }

  @Test(arguments: [
    ("--plain=true --invertible=true", "true true -"),
    ("--plain=false --invertible=false", "false false -"),
    ("-p=1 --no-invertible=true", "true false -"),
    ("--no-invertible=false", "false true -"),
    ("-p --plain=true --no-invertible --invertible=false", "true false -"),
    ("--plain=true --text --plain=false", "true unset --plain=false"),
    ("--plain=true --text=false", "true unset false"),
    ("--plain=true plain=false -- --plain=false", "true unset - plain=false --plain=false"),
    ("--plain=maybe", "--plain: invalid value 'maybe'; allowed: true or false"),
  ])
  func booleanFlagsTakeAValue(arguments: String, expected: String) async {
    var errors = ""
    _ = await CommandLineProgram.run(
      Root.self, arguments: ["flags"] + arguments.split(separator: " ").map(String.init),
      errors: { errors += $0 })
    #expect(errors == "error: \(expected)\n")
  }

  @Test(arguments: [
    ("--port 1 --port 2", "--port"), ("serve --port=1 --ending a --port 2", "--port"),
    ("flags --text a --text=b", "--text"), ("flags -p --plain=false", "--plain"),
    ("flags --invertible --no-invertible", "--invertible"),
  ])
  func anOptionWithTwoValuesIsRefused(arguments: String, option: String) async {
    var errors = ""
    let code = await CommandLineProgram.run(
      Root.self, arguments: arguments.split(separator: " ").map(String.init),
      errors: { errors += $0 })
    #expect(code == 64)
    #expect(errors.hasPrefix("error: \(option): given more than once"))
  }

  @Test func anOptionMayRepeatItsValue() async {
    #expect(await run("--port", "2", "--port=2") == (0, "", ""))
    #expect(
      await run("flags", "--text", "a", "--", "--text", "b").errors.hasPrefix(
        "error: false unset a"))
  }

  @Test func flagValuesHaveTheSpellingsOfGo() async {
    for (value, spellings) in [(true, "1 t T TRUE true True"), (false, "0 f F FALSE false False")] {
      for spelling in spellings.split(separator: " ") {
        #expect(
          await run("flags", "--invertible=\(spelling)").errors == "error: false \(value) -\n")
      }
    }
  }

  @Test func aChosenExitCodePasses() async {
    #expect(await run("serve", "--ending", "exit") == (42, "", ""))
  }
}
