"""Microsoft's agent-framework, which by default leaves the history at the provider."""

import asyncio

from agent_framework import Agent
from agent_framework.openai import OpenAIChatClient
from test_stored_objects import BOB, StorageCase


def get_weather(city: str) -> str:
    """Returns the weather in a city."""
    return f"Snow in {city}."


class AgentFramework(StorageCase):
    def test_a_tool_call_completes_and_the_responses_stay_private(self):
        gateway = self.gateway_with(redis=self.redis())

        async def run():
            agent = Agent(OpenAIChatClient(model="gpt-4.1", base_url=gateway.url, api_key="ada"), tools=[get_weather])
            streamed = [update.text async for update in agent.run("How is the weather?", stream=True)]
            return "".join(streamed), (await agent.run("How is the weather?")).text

        for answer in asyncio.run(run()):
            self.assertIn("Snow in Oslo.", answer)
        self.assertEqual(["previous_response_id" in request.json for request in self.provider.requests], [False, True] * 2)
        self.assertEqual({self.read(gateway, BOB, name) for name in self.account.ids}, {404})
