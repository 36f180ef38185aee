import Glibc

/// The relative paths of all files below a directory, sorted.
func files(below path: String) -> [String] {
  var found: [String] = []
  walk(path) { entry, isDirectory in
    if !isDirectory { found.append(String(entry.dropFirst(path.count + 1))) }
  }
  return found.sorted()
}

/// The relative paths of all directories below a directory, sorted.
func directories(below path: String) -> [String] {
  var found: [String] = []
  walk(path) { entry, isDirectory in
    if isDirectory { found.append(String(entry.dropFirst(path.count + 1))) }
  }
  return found.sorted()
}

/// Calls `visit` with every entry below a path, children before their directory.
private func walk(_ path: String, _ visit: (String, _ isDirectory: Bool) -> Void) {
  guard let stream = opendir(path) else { return }
  var entries: [(name: String, isDirectory: Bool)] = []
  while let entry = readdir(stream) {
    let isDirectory = Int(entry.pointee.d_type) == Int(DT_DIR)
    let name = withUnsafePointer(to: &entry.pointee.d_name) {
      $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
    }
    if name != "." && name != ".." { entries.append((name, isDirectory)) }
  }
  closedir(stream)
  for (name, isDirectory) in entries {
    if isDirectory { walk("\(path)/\(name)", visit) }
    visit("\(path)/\(name)", isDirectory)
  }
}
