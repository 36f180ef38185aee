"""A stand-in for the CSI drivers of cloud disks, which cannot run here.

The kubelet, the attach/detach controller and ext4 are real. A disk is an image file, and each node mounts it through a
loop device of its own, so two nodes cache it separately, as two kernels would. A detach that revokes makes all further
I/O of that device fail. `storage.Storage` runs the node plugin and the attacher.
"""
