import Glibc
package import NIOCore
import NIOPosix

extension Channel {
  /// The written bytes that have not reached the kernel. Read it on the channel's event loop.
  package var bufferedBytes: Int { (try? syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 }

  /// The written bytes that the peer has not acknowledged, in user space and in the kernel, or `nil`
  /// if the socket is closed. Read it on the channel's event loop.
  package var unacknowledgedBytes: Int? {
    var queued: Int32 = 0
    let result = try? pipeline.syncOperations.withUnsafeTransportIfAvailable(
      of: NIOBSDSocket.Handle.self
    ) { descriptor in
      // The same request as Linux's SIOCOUTQ; see tcp(7).
      ioctl(descriptor, UInt(TIOCOUTQ), &queued)
    }
    return result == 0 ? bufferedBytes + Int(queued) : nil
  }
}
