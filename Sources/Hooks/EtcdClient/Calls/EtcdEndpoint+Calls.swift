import GRPCCore
import GRPCNIOTransportHTTP2Posix
import GRPCProtobuf
import NIOCore
import SwiftProtobuf
import Synchronization

extension EtcdEndpoint {
  /// Sends one request and waits for its one answer, until the deadline or cancellation.
  func exchange<Request: Message, Answer: Message>(
    _ method: MethodDescriptor, _ request: Request, metadata: Metadata, deadline: NIODeadline
  ) async -> Result<Answer, AttemptFailure> {
    let current: Transport
    switch transport {
    case .success(let transport): current = transport
    case .failure(let error):
      return .failure(AttemptFailure(.passing, error.message, mayHaveRun: false))
    }
    let limit = configuration.maximumMessageBytes
    // A task of its own, so that there is something to cancel when its time is up. It does not
    // outlive this function, which waits for it.
    let task = Task(executorPreference: executor) {
      await Self.exchange(
        method, request, metadata: metadata, over: current, limit: limit, as: Answer.self)
    }
    let entry = deadlines.add(deadline) { task.cancel() }
    let result = await withTaskCancellationHandler {
      await task.value
    } onCancel: {
      task.cancel()
    }
    deadlines.remove(entry)
    guard case .failure(let failure) = result, task.isCancelled else { return result }
    return .failure(
      Task.isCancelled
        ? AttemptFailure(.cancelled, "given up", mayHaveRun: failure.mayHaveRun)
        : AttemptFailure(
          .timedOut, failure.mayHaveRun ? "no answer in time" : "no connection in time",
          mayHaveRun: failure.mayHaveRun))
  }

  private static func exchange<Request: Message, Answer: Message>(
    _ method: MethodDescriptor, _ request: Request, metadata: Metadata, over transport: Transport,
    limit: Int, as answer: Answer.Type
  ) async -> Result<Answer, AttemptFailure> {
    var options = CallOptions.defaults
    options.waitForReady = false
    options.maxRequestMessageBytes = limit
    options.maxResponseMessageBytes = limit
    var wasSent = false
    do {
      let bytes: Transport.Bytes = try ProtobufSerializer<Request>().serialize(request)
      return try await transport.withStream(descriptor: method, options: options) {
        stream, _ -> Result<Answer, AttemptFailure> in
        wasSent = true
        try await stream.outbound.write(contentsOf: [.metadata(metadata), .message(bytes)])
        await stream.outbound.finish()
        var answer: Answer?
        for try await part in stream.inbound {
          switch part {
          case .metadata: break
          case .message(let bytes):
            do {
              answer = try ProtobufDeserializer<Answer>().deserialize(bytes)
            } catch {
              return .failure(
                AttemptFailure(
                  .final(.malformedAnswer), "\(method.method): the answer cannot be read",
                  mayHaveRun: true))
            }
          case .status(let status, _):
            guard status.code == .ok else {
              return .failure(
                AttemptFailure(code: status.code, message: status.message, wasSent: true))
            }
            guard let answer else {
              return .failure(
                AttemptFailure(
                  .final(.malformedAnswer), "\(method.method): success without an answer",
                  mayHaveRun: true))
            }
            return .success(answer)
          }
        }
        return .failure(AttemptFailure(.passing, "the answer broke off", mayHaveRun: true))
      }
    } catch let error as RPCError {
      return .failure(
        AttemptFailure(
          code: Status.Code(error.code), message: error.message, cause: error.cause,
          wasSent: wasSent))
    } catch {
      return .failure(AttemptFailure(.passing, "\(error)", mayHaveRun: wasSent))
    }
  }

  /// Opens a stream, sends one request on it and hands every answer to `handle`, until that says
  /// false. No deadline: keepalive ends the stream of a member that went away.
  func stream<Request: Message, Answer: Message>(
    _ method: MethodDescriptor, _ request: Request, metadata: Metadata, as answer: Answer.Type,
    handle: @escaping @Sendable (Answer) async throws -> Bool
  ) async throws -> AttemptFailure? {
    let current: Transport
    switch transport {
    case .success(let transport): current = transport
    case .failure(let error): return AttemptFailure(.passing, error.message, mayHaveRun: false)
    }
    var options = CallOptions.defaults
    options.waitForReady = false
    options.maxRequestMessageBytes = configuration.maximumMessageBytes
    options.maxResponseMessageBytes = configuration.maximumMessageBytes
    let bytes: Transport.Bytes = try ProtobufSerializer<Request>().serialize(request)
    let handlerError = Mutex<(any Error)?>(nil)
    do {
      return try await current.withStream(descriptor: method, options: options) {
        stream, _ -> AttemptFailure? in
        try await stream.outbound.write(contentsOf: [.metadata(metadata), .message(bytes)])
        for try await part in stream.inbound {
          switch part {
          case .metadata: break
          case .message(let bytes):
            let answer = try ProtobufDeserializer<Answer>().deserialize(bytes)
            do {
              guard try await handle(answer) else { return nil }
            } catch {
              handlerError.withLock { $0 = error }
              throw error
            }
          case .status(let status, _):
            return AttemptFailure(
              code: status.code == .ok ? .unavailable : status.code,
              message: status.message.isEmpty ? "the stream ended" : status.message, wasSent: true)
          }
        }
        return AttemptFailure(.passing, "the stream broke off", mayHaveRun: true)
      }
    } catch {
      if let error = handlerError.withLock({ $0 }) { throw error }
      if Task.isCancelled { throw CancellationError() }
      guard let error = error as? RPCError else {
        return AttemptFailure(.passing, "\(error)", mayHaveRun: true)
      }
      return AttemptFailure(
        code: Status.Code(error.code), message: error.message, cause: error.cause, wasSent: true)
    }
  }
}
