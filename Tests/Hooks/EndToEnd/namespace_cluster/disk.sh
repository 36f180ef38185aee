#!/bin/sh
# A FlexVolume driver whose volumes must be attached, so Kubernetes gives a ReadWriteOnce one to one node at a time.
# https://github.com/kubernetes/community/blob/master/contributors/devel/sig-storage/flexvolume.md
case $1 in
  init) echo '{"status": "Success", "capabilities": {"attach": true}}' ;;
  attach | waitforattach) echo '{"status": "Success", "device": "/dev/null"}' ;;
  isattached) echo '{"status": "Success", "attached": true}' ;;
  detach) echo '{"status": "Success"}' ;;
  mountdevice) mkdir -p "$2" && mount -t tmpfs disk "$2" && echo '{"status": "Success"}' ;;
  *) echo '{"status": "Not supported"}' && exit 1 ;;
esac
