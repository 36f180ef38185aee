import Redis

extension Place {
  /// As scripts return it.
  init(ahead: RESPValue, arrival: RESPValue?) {
    self.init(
      ahead: Int(ahead.integer ?? 0), arrival: UInt64(clamping: arrival?.integer ?? 0))
  }
}

extension RESPValue {
  /// Those in an array of ``Holder/text``.
  var holders: [Holder] {
    (array ?? []).compactMap { $0.string.flatMap(Holder.init(parsing:)) }
  }
}
