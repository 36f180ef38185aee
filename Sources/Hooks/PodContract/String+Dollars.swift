extension String {
  /// The string with `$` escaped as `$$`, so that the kubelet does not expand `$(NAME)` in it.
  package var escapingDollars: String {
    guard utf8.contains(UInt8(ascii: "$")) else { return self }
    // Iterate over scalars: the kubelet also sees a `$` that is part of a grapheme cluster.
    var text = ""
    for scalar in unicodeScalars {
      text.unicodeScalars.append(scalar)
      if scalar == "$" { text.unicodeScalars.append(scalar) }
    }
    return text
  }

  /// The string with each `$$` replaced by `$`, as the kubelet passes it to a process.
  var unescapingDollars: String {
    guard utf8.contains(UInt8(ascii: "$")) else { return self }
    var text = ""
    var isEscaped = false
    for scalar in unicodeScalars {
      if !(isEscaped && scalar == "$") { text.unicodeScalars.append(scalar) }
      isEscaped = !isEscaped && scalar == "$"
    }
    return text
  }
}
