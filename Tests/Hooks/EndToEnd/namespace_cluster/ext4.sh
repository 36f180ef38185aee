#!/bin/sh
# A FlexVolume driver that needs no attachment, like many for iSCSI. It mounts the ext4 image that the option `image` names.
# Each mount gets a loop device of its own, so two nodes cache the file system separately, as two kernels would.
set -e
case $1 in
  init) echo '{"status": "Success", "capabilities": {"attach": false}}' ;;
  mount)
    device=$(losetup --find --show "$(echo "$3" | sed -E 's/.*"image":"([^"]*)".*/\1/')")
    # The device goes away with its mount.
    trap 'losetup --detach "$device"' EXIT
    mount -t ext4 "$device" "$2"
    echo '{"status": "Success"}'
    ;;
  unmount) umount "$2" && echo '{"status": "Success"}' ;;
  *) echo '{"status": "Not supported"}' && exit 1 ;;
esac
