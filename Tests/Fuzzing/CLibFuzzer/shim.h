#include <stddef.h>
#include <stdint.h>

// See "Using libFuzzer as a library" in https://llvm.org/docs/LibFuzzer.html.
int LLVMFuzzerRunDriver(int *argc, char ***argv, int (*callback)(const uint8_t *data, size_t size));
