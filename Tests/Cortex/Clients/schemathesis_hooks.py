"""The requests that match the OpenAPI document but must be rejected, for test_openapi.py."""

import schemathesis
from schemathesis.openapi.checks import RejectedPositiveData

# Rules that the schemas cannot express, as parts of the error message.
RULES = (
    # This value must come from an earlier response.
    "is not a model in the list",
    # Control characters in a field's name could hide a second model from the gateway.
    "The form must follow RFC 7578",
    # A conversation whose texts are all empty has nothing to translate.
    "at least one message",
    # The pattern allows dates that do not exist or are before 1970.
    "period must be",
    # These depend on the provider's API.
    "A stop sequence is not supported", "an empty last message is not supported",
)


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Returns whether a failure counts."""
    if not isinstance(failure, RejectedPositiveData):
        return True
    return not any(rule in response.json()["error"]["message"] for rule in RULES)
