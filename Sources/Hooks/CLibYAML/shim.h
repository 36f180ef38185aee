// Debian's libyaml-dev. The path is absolute because tests also see the yaml.h that Yams bundles.
#include "/usr/include/yaml.h"
