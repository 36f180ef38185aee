"""Runs one task with each framework's default settings, and prints the results as a JSON object.

test_current_claude.py runs it with OPENAI_BASE_URL and OPENAI_API_KEY. It needs `python -I`, or this folder's
agents.py would hide the package of openai-agents.
"""

import json

import langchain_openai
import pydantic
import pydantic_ai

import agents
import smolagents

MODEL, PROMPT = "claude-opus-5-5", "Rate the film."


class Review(pydantic.BaseModel):
    stars: int = pydantic.Field(ge=1, le=5)


def look_up(title: str) -> str:
    """Returns what critics say.

    Args:
        title: The film's title.
    """
    return "They liked it."


def with_pydantic_ai(api, tools):
    return pydantic_ai.Agent(f"{api}:{MODEL}", output_type=Review, tools=tools).run_sync(PROMPT).output.stars


def with_smolagents():
    model = smolagents.OpenAIModel(MODEL)
    return int(smolagents.ToolCallingAgent([smolagents.tool(look_up)], model, verbosity_level=-1).run(PROMPT))


def with_langchain(**options):
    return langchain_openai.ChatOpenAI(model=MODEL).with_structured_output(Review, **options).invoke(PROMPT).stars


def with_openai_agents():
    tools = [agents.function_tool(look_up, name_override=f"look_up{number or ''}") for number in range(30)]
    agent = agents.Agent("critic", model=MODEL, tools=tools, output_type=Review)
    return agents.Runner.run_sync(agent, PROMPT, run_config=agents.RunConfig(tracing_disabled=True)).final_output.stars


if __name__ == "__main__":
    print(json.dumps({
        **{f"pydantic-ai {api} {len(tools)}": with_pydantic_ai(api, tools)
           for api in ("openai", "openai-chat") for tools in ([], [look_up])},
        "smolagents": with_smolagents(), "LangChain": with_langchain(),
        "LangChain with a tool": with_langchain(method="function_calling"), "openai-agents": with_openai_agents()}))
