// The headers that scripts/build/clang precompiles. Paths are relative to a BoringSSL's include folder.
#include <algorithm>
#include <array>
#include <atomic>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#if __has_include(<CNIOBoringSSL.h>)
#include <CNIOBoringSSL.h>
#include <../ssl/internal.h>
#else
#include <CCryptoBoringSSL.h>
#endif

#include <../crypto/internal.h>
#include <../crypto/mem_internal.h>
