"""Checks JSON values against the request and response types of the openai and anthropic SDKs.

The SDKs themselves check nothing at run time, and pydantic would convert values and allow unknown
fields.
"""

import collections.abc
import functools
import types
import typing

import pydantic
import typing_extensions


class Invalid(AssertionError):
    """A value does not match its type or breaks a rule of its API."""


def require(condition, message):
    if not condition:
        raise Invalid(message)


@functools.cache
def fields(kind):
    """Returns `{name: (type, is required)}` for a TypedDict or a pydantic model."""
    if typing_extensions.is_typeddict(kind):
        hints = typing_extensions.get_type_hints(kind, include_extras=True)
        return {name: (hint, typing.get_origin(hint) is typing.Required)
                for name, hint in hints.items()}
    kind.model_rebuild()
    return {field.alias or name: (field.annotation, field.is_required())
            for name, field in kind.model_fields.items()}


@functools.cache
def has_fields(kind):
    return typing_extensions.is_typeddict(kind) or (
        isinstance(kind, type) and issubclass(kind, pydantic.BaseModel))


@functools.cache
def tags(kind):
    """Returns the values that the `type` field of `kind` can have, or nothing if it is open."""
    hint = fields(kind).get("type", (None,))[0] if has_fields(kind) else None
    if typing.get_origin(hint) is typing.Required:
        (hint,) = typing.get_args(hint)
    return typing.get_args(hint) if typing.get_origin(hint) is typing.Literal else ()


def check(value, kind, extensions=(), optional=(), path="body"):
    """Raises `Invalid` unless `value` has the type `kind`.

    `extensions` names the fields that may occur although the SDK does not know them, and `optional`
    those that may be missing although it requires them. Both are written as "Type.field".
    """
    origin, arguments = typing.get_origin(kind) or kind, typing.get_args(kind)

    def descend(value, kind, step=""):
        check(value, kind, extensions, optional, path + step)

    if origin in (typing.Annotated, typing.Required, typing.NotRequired):
        descend(value, arguments[0])
    elif isinstance(origin, typing_extensions.TypeAliasType):
        descend(value, origin.__value__)
    elif origin in (typing.Union, types.UnionType):
        tag = value.get("type") if isinstance(value, dict) else None
        failures = []
        possible = [one for one in arguments if not (tag and tags(one)) or tag in tags(one)]
        for alternative in possible or arguments:
            try:
                return descend(value, alternative)
            except Invalid as failure:
                failures.append(str(failure))
        # Report the alternative that matched furthest.
        raise Invalid(max(failures, key=lambda text: text.count(".")))
    elif origin is typing.Literal:
        require(value in arguments, f"{path}: Input tag {value!r} is not allowed")
    elif origin in (list, collections.abc.Iterable, collections.abc.Sequence):
        require(type(value) is list, f"{path}: Input should be a list")
        for index, element in enumerate(value):
            descend(element, arguments[0], f".{index}")
    elif origin is dict:
        require(type(value) is dict, f"{path}: Input should be an object")
        for name, member in value.items():
            descend(member, arguments[1], f".{name}")
    elif has_fields(origin):
        require(type(value) is dict, f"{path}: Input should be an object")
        known = fields(origin)
        for name in known | value:
            qualified = f"{origin.__name__}.{name}"
            if name not in known:
                require(qualified in extensions, f"{path}.{name}: Extra inputs are not permitted")
            elif name in value:
                descend(value[name], known[name][0], f".{name}")
            else:
                require(not known[name][1] or qualified in optional,
                        f"{path}.{name}: Field required")
    elif origin is not object:
        require(type(value) is origin or (type(value), origin) == (int, float),
                f"{path}: Input should be {origin.__name__}")
