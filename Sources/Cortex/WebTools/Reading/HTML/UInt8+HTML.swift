extension UInt8 {
  /// Whether the byte is a space, line feed, tab, carriage return or form feed.
  var isHTMLSpace: Bool {
    self == 0x20 || self == 0x0a || self == 0x09 || self == 0x0d || self == 0x0c
  }
}
