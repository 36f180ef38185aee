#include "CLinux.h"

// C can embed a file and is recompiled when it changes, which Swift needs a build plugin for.
#pragma clang diagnostic ignored "-Wc23-extensions"
static const char version[] = {
#embed "../../../VERSION"
    , 0};

const char *hippocampus_version_file(void) { return version; }
