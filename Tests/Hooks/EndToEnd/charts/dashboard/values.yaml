image: ""
sideImage: ""
# Changes the Pod template, as a pipeline does that pushes to a moving tag.
build: ""
setting: good
# The folder on the nodes for heartbeats.
folder: ""
claim: ""
podAnnotations: {}
