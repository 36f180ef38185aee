import Glibc

/// The limit on this process's open file descriptors (`RLIMIT_NOFILE`).
package enum OpenFiles {
  /// Raises the soft limit, which is often only 1024, to the hard limit. Returns the new limit.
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
