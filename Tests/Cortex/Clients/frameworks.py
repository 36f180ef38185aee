"""Asks for typed output with each framework and API, and prints the results as a JSON object.

test_real_models.py runs it in the environment of frameworks.txt, with OPENAI_BASE_URL and OPENAI_API_KEY.
It needs `python -I`, or this folder's agents.py would hide the package of openai-agents.
"""

import asyncio
import json
import typing

import langchain_openai
import pydantic
import pydantic_ai

import agents

MODEL, PROMPT = "smollm2", "What is the capital of France?"


class City(pydantic.BaseModel):
    # The prompt does not mention this field, so only a server that enforces the schema produces it.
    city_name: typing.Literal["Paris", "Rome"]


async def with_openai_agents(api):
    agent = agents.Agent("geographer", model=MODEL, output_type=City,
                         model_settings=agents.ModelSettings(temperature=0))
    config = agents.RunConfig(model_provider=agents.OpenAIProvider(use_responses=api == "responses"),
                              tracing_disabled=True)
    return (await agents.Runner.run(agent, PROMPT, run_config=config)).final_output


async def with_pydantic_ai(api):
    # The default is a tool call, for which the test model was not trained.
    agent = pydantic_ai.Agent(f"openai-{api}:{MODEL}", output_type=pydantic_ai.NativeOutput(City), retries=0)
    return (await agent.run(PROMPT, model_settings={"temperature": 0})).output


async def with_langchain(api):
    model = langchain_openai.ChatOpenAI(model=MODEL, temperature=0, use_responses_api=api == "responses")
    return await model.with_structured_output(City).ainvoke(PROMPT)


async def main():
    print(json.dumps({f"{ask.__name__} {api}": type(await ask(api)).__name__
                      for ask in (with_openai_agents, with_pydantic_ai, with_langchain)
                      for api in ("responses", "chat")}))


if __name__ == "__main__":
    asyncio.run(main())
