#ifndef C_ZLIB_H
#define C_ZLIB_H

#include <zlib.h>

// Swift cannot import these two zlib macros. A window size of 31 selects the gzip format.

/// `inflateInit2` for gzip.
int czlib_begin_inflating(z_stream *stream);

/// `deflateInit2` for gzip.
int czlib_begin_deflating(z_stream *stream, int level);

#endif
