import CLinux

/// Tunes how glibc allocates large buffers.
package enum LargeAllocations {
  /// Makes every later allocation of 1 MiB or more its own mapping, which `free` returns to the
  /// system.
  ///
  /// By default glibc raises this threshold to the size of the last freed block, up to 32 MiB, and
  /// large buffers then fragment its heaps (`M_MMAP_THRESHOLD`,
  /// https://man7.org/linux/man-pages/man3/mallopt.3.html).
  package static func returnToSystem() { mallopt(M_MMAP_THRESHOLD, 1 << 20) }
}
