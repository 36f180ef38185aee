# The original implementation keeps cortex-api in this folder.
include ../cortex-api/Makefile
