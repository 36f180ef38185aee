import Core
import LocalServers
import NIOCore
import NIOPosix
import NIOSSL
import TestSupport
import Testing

@testable import WebSocket

/// Backpressure, timeouts and cancellation.
@Suite struct WebSocketFlowTests {
  /// More bytes than the socket buffers of a connection hold while its peer does not read.
  private static let largeSize = Soak.size(24 << 20, soaking: 64 << 20)

  /// Lets time pass by making round trips on another connection.
  private func letTimePass() async throws {
    try await withConnection(script: echo) { connection in
      for _ in 0..<200 {
        try await connection.send(.text("x"))
        _ = try await connection.receive()
      }
    }
  }

  @Test func aSlowReceiverAppliesBackpressure() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.receiveBufferBytes = 1 << 20
    let count = 1500
    let sent = Observed(0)
    try await withConnection(configuration) { peer in
      try await peer.acceptWebSocket()
      let payload = ByteBuffer(repeating: 0x61, count: 64 << 10)
      for _ in 0..<count {
        try await peer.send(.binary, payload)
        sent.update { $0 += 1 }
      }
      _ = try await peer.readText()
    } _: { connection in
      _ = try await sent.first { $0 > 16 ? () : nil }
      try await letTimePass()
      // Only the socket buffers fill up. All messages together would be 94 MiB.
      #expect(sent.current < count / 2)
      for _ in 0..<count {
        #expect(try await connection.receive()?.bytes.readableBytes == 64 << 10)
      }
    }
  }

  @Test func aServerThatDoesNotReadMakesTheSenderWait() async throws {
    let proceed = Observed(false)
    let received = Observed(0)
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      try await proceed.first { $0 ? () : nil }
      while let frame = try await peer.readFrame(), frame.opcode != .close {
        received.update { $0 += frame.payload.readableBytes }
      }
    } _: { connection in
      let large = WebSocketMessage.binary(ByteBuffer(repeating: 1, count: Self.largeSize))
      let error = await webSocketError {
        try await connection.send(large, timeout: .milliseconds(300))
      }
      #expect(error?.kind == .timedOut)
      // The large message is already written and will complete. This one is queued, and is dropped.
      let small = WebSocketMessage.binary(ByteBuffer(bytes: [2]))
      let second = await webSocketError {
        try await connection.send(small, timeout: .milliseconds(100))
      }
      #expect(second?.kind == .timedOut)
      proceed.update { $0 = true }
      try await connection.send(.binary(ByteBuffer(bytes: [3])))
      let last = try await received.first { $0 > Self.largeSize ? $0 : nil }
      #expect(last == Self.largeSize + 1)
    }
  }

  @Test func aStalledServerTimesOut() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.stallTimeout = .milliseconds(200)
    let end = Observed(false)
    try await withConnection(configuration) { peer in
      try await peer.acceptWebSocket()
      try await end.first { $0 ? () : nil }
    } _: { connection in
      let large = WebSocketMessage.binary(ByteBuffer(repeating: 1, count: Self.largeSize))
      #expect(await webSocketError { try await connection.send(large) }?.kind == .timedOut)
      #expect(await webSocketError { _ = try await connection.receive() }?.kind == .timedOut)
      end.update { $0 = true }
    }
  }

  @Test func aMissingPongEndsTheConnection() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.keepAliveInterval = .milliseconds(100)
    let pings = Observed(0)
    try await withConnection(configuration) { peer in
      try await peer.acceptWebSocket()
      while let frame = try await peer.readFrame() {
        guard frame.opcode == .ping else { continue }
        // The first three are answered.
        if pings.update({
          $0 += 1; return $0
        }) < 4 {
          try await peer.send(.pong, frame.payload)
        }
      }
    } _: { connection in
      #expect(await webSocketError { _ = try await connection.receive() }?.kind == .timedOut)
      // Sent by now; the peer may be slow to read it.
      try await pings.first { $0 >= 1 ? () : nil }
    }
  }

  @Test func aCancelledReaderLosesNoMessage() async throws {
    let proceed = Observed(false)
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      try await proceed.first { $0 ? () : nil }
      for number in 0..<100 { try await peer.sendText("\(number)") }
      _ = try await peer.readText()
    } _: { connection in
      let first = await webSocketError {
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask { _ = try await connection.receive() }
          group.cancelAll()
          try await group.next()
        }
      }
      #expect(first?.kind == .cancelled)
      proceed.update { $0 = true }
      for number in 0..<100 {
        let message = try await connection.receive()
        #expect(message == .text("\(number)"))
      }
    }
  }

  @Test func cancellationEndsAnAttemptToConnect() async throws {
    let (arrived, ended) = (Observed(false), Observed(false))
    try await withScriptedServer { peer in
      arrived.update { $0 = true }
      try await peer.waitForEnd()
      ended.update { $0 = true }
    } _: { port in
      let error = await webSocketError {
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask {
            _ = try await WebSocketConnection.connect(
              to: WebSocketURL(host: "127.0.0.1", port: port), configuration: .longTimeouts,
              on: MultiThreadedEventLoopGroup.singleton)
          }
          try await arrived.first { $0 ? () : nil }
          group.cancelAll()
          try await group.next()
        }
      }
      #expect(error?.kind == .cancelled)
      try await withDeadline(.seconds(120), "the server sees the end") {
        try await ended.first { $0 ? () : nil }
      }
    }
  }

  @Test func aDeallocatedConnectionCloses() async throws {
    let ended = Observed(false)
    try await withScriptedServer { peer in
      try await peer.acceptWebSocket()
      try await peer.waitForEnd()
      ended.update { $0 = true }
    } _: { port in
      do {
        let connection = try await WebSocketConnection.connect(
          to: WebSocketURL(host: "127.0.0.1", port: port), configuration: .longTimeouts,
          on: MultiThreadedEventLoopGroup.singleton)
        #expect(connection.closeStatus == nil)
      }
      try await withDeadline(.seconds(120), "the server sees the end") {
        try await ended.first { $0 ? () : nil }
      }
    }
  }

  @Test func theLastPingOfAFloodGetsAPong() async throws {
    try await withConnection { peer in
      try await peer.acceptWebSocket()
      for number in 0..<2000 { try await peer.send(.ping, ByteBuffer(integer: UInt32(number))) }
      try await peer.sendText("done")
      // Only the last ping must get a pong.
      while let frame = try await peer.readFrame() {
        if frame.opcode == .pong, frame.payload == ByteBuffer(integer: UInt32(1999)) { break }
      }
      try await peer.sendText("answered")
      _ = try await peer.readText()
    } _: { connection in
      let first = try await connection.receive()
      #expect(first == .text("done"))
      let second = try await connection.receive()
      #expect(second == .text("answered"))
    }
  }

  @Test func theServerCertificateIsVerified() async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("tls"))
      let other = try TestCertificates(directory: processes.newDirectory("other"))
      let context = try NIOSSLContext(
        configuration: .makeServerConfiguration(
          certificateChain: try NIOSSLCertificate.fromPEMFile(certificates.certificatePath).map {
            .certificate($0)
          }, privateKey: .privateKey(try NIOSSLPrivateKey(file: certificates.keyPath, format: .pem))
        ))
      let transport = ScriptedTransport { channel in
        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: context))
      }
      try await withScriptedServer(over: transport, echo) { port in
        var configuration = WebSocketConfiguration.longTimeouts
        configuration.tls = try WebSocketConfiguration.tls(
          authorityFile: certificates.authorityPath)
        configuration.maximumMessageBytes = 4 << 20
        for host in ["localhost", "127.0.0.1"] {
          try await withWebSocketConnection(
            to: WebSocketURL(usesTLS: true, host: host, port: port), configuration: configuration,
            on: MultiThreadedEventLoopGroup.singleton
          ) { connection in
            let message = WebSocketMessage.binary(
              ByteBuffer(repeating: 7, count: Soak.size(1 << 20, soaking: 4 << 20)))
            try await connection.send(message)
            #expect(try await connection.receive() == message)
          }
        }
        configuration.tls = try WebSocketConfiguration.tls(authorityFile: other.authorityPath)
        let strict = configuration
        let error = await webSocketError {
          try await withWebSocketConnection(
            to: WebSocketURL(usesTLS: true, host: "localhost", port: port), configuration: strict,
            on: MultiThreadedEventLoopGroup.singleton
          ) { _ in }
        }
        #expect(error?.kind == .notConnected)
        #expect(error?.description.contains("TLS") == true)
      }
    }
  }
}
