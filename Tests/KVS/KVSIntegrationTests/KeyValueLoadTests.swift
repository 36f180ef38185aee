import AsyncHTTPClient
import Glibc
import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

/// Resource limits with many clients, slow clients and large values.
@Suite(.serialized) struct KeyValueLoadTests {
  /// Raises this process's limit on open files, and opens `count` connections.
  private func connect(_ count: Int, to port: Int) throws -> [Int32] {
    var limit = rlimit()
    getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    limit.rlim_cur = limit.rlim_max
    setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = in_port_t(port).bigEndian
    address.sin_addr.s_addr = in_addr_t(0x7f00_0001).bigEndian
    return try (0..<count).map { _ in
      let descriptor = socket(
        AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
      let result = withUnsafePointer(to: &address) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { generic in
          Glibc.connect(descriptor, generic, socklen_t(MemoryLayout<sockaddr_in>.size))
        }
      }
      guard descriptor >= 0, result == 0 else {
        throw LocalServersError(.system, "connection: \(String(cString: strerror(errno)))")
      }
      return descriptor
    }
  }

  @Test func manyIdleConnectionsCostLittle() async throws {
    try await withKeyValueServer { server, _ in
      _ = try await server.send(.PUT, "/v", "x")
      let before = try server.memory("VmRSS")
      let count = Soak.size(2_000, soaking: 10_000)
      let descriptors = try connect(count, to: server.port)
      defer { for descriptor in descriptors { close(descriptor) } }
      try await eventually("all are open") {
        try await server.metrics().sum("kvs_connections") >= Double(count) ? true : nil
      }
      #expect(try await server.send(.GET, "/v").text == "x")
      let each = (try server.memory("VmRSS") - before) * 1024 / Double(count)
      #expect(each < 24, "KiB of each connection")
    }
  }

  @Test func aFullServerEvictsIdleConnections() async throws {
    try await withKeyValueServer("--max-connections", "64") { server, _ in
      let descriptors = try connect(500, to: server.port)
      defer { for descriptor in descriptors { close(descriptor) } }
      for _ in 0..<5 {
        // A client is rejected if it arrives before idle connections have been closed.
        try await eventually("there is room") {
          (try? await server.send(.PUT, "/v", "x"))?.status == 200 ? true : nil
        }
      }
      // Evicted connections close asynchronously on their event loops.
      try await eventually("the server is within its limit") {
        try await server.metrics().sum("kvs_connections") <= 65 ? true : nil
      }
    }
  }

  @Test func idleTimeoutClosesOnlyConnectionsWithoutProgress() async throws {
    // The timeout is the longest stall that the slow upload tolerates.
    try await withKeyValueServer("--idle-timeout", "5s") { server, _ in
      let head = "HTTP/1.1\r\nhost: x\r\ncontent-length: 26\r\n\r\n"
      let value = "abcdefghijklmnopqrstuvwxyz"
      async let silent = PlainConnection.with(port: server.port) { try await $0.textUntilClosed() }
      async let stalled = PlainConnection.with(port: server.port) { connection in
        try await connection.write("PUT /stalled \(head)hello")
        return try await connection.textUntilClosed()
      }
      let slow = try await PlainConnection.with(port: server.port) { connection in
        try await connection.write("PUT /slow \(head)")
        for letter in value {
          try await Task.sleep(for: .milliseconds(250))
          try await connection.write(String(letter))
        }
        return try await connection.text(containing: "OK")
      }
      let responses = try await (silent: silent, stalled: stalled)
      #expect(responses.silent == "")
      #expect(responses.stalled.hasPrefix("HTTP/1.1 408 "))
      #expect(slow.hasPrefix("HTTP/1.1 200 "))
      #expect(try await server.send(.GET, "/stalled").status == 404)
      #expect(try await server.send(.GET, "/slow").text == value)
    }
  }

  /// A stalled reader of a large value costs a buffer, not the whole value.
  @Test func slowReadersCostABufferEach() async throws {
    try await withKeyValueServer { server, processes in
      let size = Soak.size(64 << 20, soaking: 256 << 20)
      try await upload(size, to: "/large", of: server, processes)
      let before = try server.memory("VmRSS")
      let descriptors = try connect(16, to: server.port)
      defer { for descriptor in descriptors { close(descriptor) } }
      for descriptor in descriptors {
        let request = "GET /large HTTP/1.1\r\nhost: x\r\n\r\n"
        #expect(send(descriptor, request, request.utf8.count, 0) == request.utf8.count)
      }
      var byte = UInt8(0)
      for descriptor in descriptors { #expect(recv(descriptor, &byte, 1, 0) == 1) }
      // Without backpressure, the server would buffer as much for each of them meanwhile.
      try await download(size, from: "/large", of: server, processes)
      let growth = try server.memory("VmRSS") - before
      #expect(growth < 24, "MiB")
      try await waitUntil("only the slow requests are in flight") {
        try await server.metrics().sum("kvs_requests_in_flight") == 16
      }
      #expect(try await server.send(.GET, "/healthz").status == 200)
    }
  }

  /// Each value is larger than the memory that the server may use.
  @Test func largeValuesStreamInBoundedMemory() async throws {
    try await withKeyValueServer { server, processes in
      let size = Soak.size(80 << 20, soaking: 1 << 30)
      try await upload(size, to: "/0", of: server, processes)
      try await withThrowingTaskGroup(of: Void.self) { group in
        for number in 1...Soak.size(2, soaking: 8) {
          group.addTask { try await upload(size, to: "/\(number)", of: server, processes) }
          group.addTask { try await download(size, from: "/0", of: server, processes) }
        }
        try await group.waitForAll()
      }
      #expect(try server.memory("VmHWM") < 64, "MiB")
    }
  }

  /// Reads a value with curl, and expects it to have `size` bytes.
  private func download(
    _ size: Int, from path: String, of server: KeyValueServer, _ processes: LocalProcesses
  ) async throws {
    let process = try await processes.start(
      LocalProcess.Command(
        name: "download", executable: "curl",
        arguments: ["-sSf", "-o", "/dev/null", "-w", "%{size_download}\n", server.url + path]))
    #expect(try await process.waitForExit() == .exited(0))
    #expect(process.output.last == "\(size)")
  }

  /// Uploads zeros from a sparse file.
  private func upload(
    _ size: Int, to path: String, of server: KeyValueServer, _ processes: LocalProcesses
  ) async throws {
    let file = try processes.newDirectory("upload") + "/zeros"
    let descriptor = open(file, O_CREAT | O_WRONLY | O_CLOEXEC, 0o600)
    try #require(descriptor >= 0 && ftruncate(descriptor, size) == 0)
    close(descriptor)
    let process = try await processes.start(
      LocalProcess.Command(
        name: "upload", executable: "curl", arguments: ["-sSf", "-T", file, server.url + path]))
    #expect(try await process.waitForExit() == .exited(0), "\(process.output)")
  }
}
