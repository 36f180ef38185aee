#!/bin/sh
# fontconfig 2.14.1 (Debian 12): `fc-cache --sysroot ROOT` reports success, but caches no fonts from a
# folder that exists only below ROOT. The cache is valid, so programs that later run in ROOT find no fonts.
# Needs the packages fontconfig and fonts-dejavu-core.
set -eu
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/etc/fonts" "$root/fonts/sans" "$root/cache"
cp /usr/share/fonts/truetype/dejavu/DejaVuSans.ttf "$root/fonts/sans/"
echo '<fontconfig><dir>/fonts</dir><cachedir>/cache</cachedir></fontconfig>' >"$root/etc/fonts/fonts.conf"

output=$(fc-cache --verbose --sysroot "$root")
echo "$output"
echo "$output" | grep -q '/fonts: .* 0 fonts, 0 dirs'
