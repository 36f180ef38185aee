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

  /// Lets each heap keep up to 8 MiB of freed memory for later allocations (`M_TRIM_THRESHOLD`).
  ///
  /// After ``returnToSystem()`` it keeps only 128 KiB, so every page of a somewhat larger buffer
  /// costs a page fault each time.
  package static func keepFreedHeap() { mallopt(M_TRIM_THRESHOLD, 8 << 20) }
}
