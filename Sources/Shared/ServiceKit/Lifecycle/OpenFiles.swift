import Glibc

/// How many files and connections this process may have open (`RLIMIT_NOFILE`).
package enum OpenFiles {
  /// Raises the limit as far as the system lets everybody: shells and containers often begin with
  /// 1024, and every connection is one.
  ///
  /// - Returns: the limit that holds from now on.
  @discardableResult
  package static func raiseLimit() -> Int {
    let kind = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    var limit = rlimit()
    guard getrlimit(kind, &limit) == 0 else { return 1024 }
    if limit.rlim_cur < limit.rlim_max {
      limit.rlim_cur = limit.rlim_max
      setrlimit(kind, &limit)
      getrlimit(kind, &limit)
    }
    return Int(clamping: limit.rlim_cur)
  }
}
