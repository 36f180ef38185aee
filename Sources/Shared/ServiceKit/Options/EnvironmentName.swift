/// Derives the name of an option's environment variable.
package enum EnvironmentName {
  /// Converts an option name without its leading dashes: `redis-addresses` and `redisAddresses`
  /// both become `REDIS_ADDRESSES`.
  package static func variable(for option: String) -> String {
    var result = ""
    let characters = Array(option)
    for (index, character) in characters.enumerated() {
      if character == "-" || character == "." {
        result.append("_")
        continue
      }
      if index > 0, character.isUppercase {
        let previous = characters[index - 1]
        let startsWord =
          index + 1 < characters.count && characters[index + 1].isLowercase && previous.isUppercase
        if previous.isLowercase || previous.isNumber || startsWord { result.append("_") }
      }
      result.append(contentsOf: character.uppercased())
    }
    return result
  }
}
