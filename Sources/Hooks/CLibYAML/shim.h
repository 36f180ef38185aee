// Debian's libyaml-dev.
#include "/usr/include/yaml.h"
