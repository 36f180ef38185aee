# shellcheck shell=bash
# Helpers for the pages of cortex-api. They add to those of shell_helpers.sh.

# Starts the scripted provider on Ollama's port.
provider() {
  python Tests/Documents/demo_model.py &
  await curl -f http://127.0.0.1:11434/v1/models
}

# Stands for `make demo-cortex`. `make test-models` sets MODELS=real, which runs the demo itself.
demo() {
  make demo-cortex
  if [ "${MODELS:-}" = real ]; then
    # The demo keeps running only if it has a terminal.
    mkfifo "$SCRATCH/keyboard"
    script -qfc 'exec python -B Demo/cortex_api.py' /dev/null \
      <>"$SCRATCH/keyboard" >"$SCRATCH/demo.log" &
    await grep 'you>' "$SCRATCH/demo.log"
  else
    provider
    OPENAI_BASE_URL=http://127.0.0.1:11434/v1 serve .build/unoptimised/cortex-api
  fi
}

# Presses Ctrl-C in the real demo. `serve` replaces the scripted one by itself.
stop_demo() {
  if [ -p "$SCRATCH/keyboard" ]; then
    printf '\3' >"$SCRATCH/keyboard"
    await bash -c "! curl $READY"
  fi
}
