#!/bin/sh
# A stand-in for a model provider: a CGI program that speaks OpenAI's Chat Completions.
# If it is offered tools and the last message is a URL, it calls open_url. Otherwise it repeats that message.
set -eu

if [ "${HTTP_AUTHORIZATION:-}" != "Bearer sk-provider" ]; then
  printf 'Status: 401 Unauthorized\r\n\r\n'
  exit
fi
request=$(head -c "$CONTENT_LENGTH")
# A JSON string, with its quotes.
last=$(printf %s "$request" | grep -oE '"content":"([^"\\]|\\.)*"' | tail -n 1 | cut -d : -f 2-)

message="\"content\":$last" reason=stop
case $last$request in
  \"http://*\"open_url\"*)
    call="{\"name\":\"open_url\",\"arguments\":\"{\\\"url\\\":\\${last%\"}\\\"}\"}"
    message="\"tool_calls\":[{\"index\":0,\"id\":\"call\",\"type\":\"function\",\"function\":$call}]" reason=tool_calls
    ;;
esac

completion() { # OBJECT FIELD
  printf '{"id":"chatcmpl-1","object":"%s","created":1,"model":"stand-in",' "$1"
  printf '"choices":[{"index":0,"%s":{"role":"assistant",%s},"finish_reason":"%s"}],' "$2" "$message" "$reason"
  printf '"usage":{"prompt_tokens":700,"completion_tokens":77,"total_tokens":777}}'
}

case $request in
  *'"stream":true'*)
    printf 'Content-Type: text/event-stream\r\n\r\ndata: %s\n\ndata: [DONE]\n\n' "$(completion chat.completion.chunk delta)"
    ;;
  *) printf 'Content-Type: application/json\r\n\r\n%s' "$(completion chat.completion message)" ;;
esac
