"""The names, signatures, docstrings and types of the package."""

import ast
import inspect
import re
import typing
from importlib import resources

import pytest

import tenure
import tenure.asyncio
from tenure import _native

TWINS = sorted(
    set(tenure.asyncio.__all__) - {"Acquiring", "BatchError", "Batcher", "current_guard"}
)


def public_members(owner):
    return {name: getattr(owner, name) for name in dir(owner) if not name.startswith("_")}


def parameters(function):
    found = inspect.signature(function).parameters.values()
    # Only asyncio cancels.
    shared = [one for one in found if one.name != "without_cancellation"]
    return [(one.name, one.kind, one.default) for one in shared]


@pytest.mark.parametrize("name", TWINS)
def test_both_apis_have_the_same_methods_and_parameters(name):
    blocking = public_members(getattr(tenure, name))
    aio = public_members(getattr(tenure.asyncio, name))
    assert blocking.keys() == aio.keys() - {"aclose", "without_cancellation"}
    # asyncio has its own ways to limit a wait, so `lost` and `stop` have no parameter for it.
    for member in blocking.keys() - {"lost", "stop"}:
        if inspect.isfunction(blocking[member]):
            assert parameters(blocking[member]) == parameters(aio[member]), member


@pytest.mark.parametrize("package", [tenure, tenure.asyncio])
def test_every_public_item_is_exported_and_has_a_docstring(package):
    items = {
        name: one for name, one in public_members(package).items() if not inspect.ismodule(one)
    }
    assert sorted(items.keys() - {"VERSION"}) == sorted(package.__all__)
    assert package.__doc__
    for name, item in items.items():
        if typing.get_origin(item) or isinstance(item, str):
            continue
        assert item.__doc__, name
        for member_name, member in public_members(item).items():
            if inspect.isfunction(member) or inspect.ismethod(member) or type(member) is property:
                assert member.__doc__, f"{name}.{member_name}"


@pytest.mark.parametrize("package", [tenure, tenure.asyncio])
def test_annotations_resolve_at_run_time(package):
    for item in filter(inspect.isclass, public_members(package).values()):
        typing.get_type_hints(item)
        for _, member in inspect.getmembers(item):
            function = getattr(member, "fget", member)
            is_private = re.match("_[a-z]", getattr(function, "__name__", ""))
            if inspect.isroutine(function) and not is_private:
                typing.get_type_hints(function)
    assert typing.get_type_hints(package.Client.lock)["key"] == tenure.Key


def test_every_error_is_a_tenure_error_and_only_invalid_a_value_error():
    kinds = {tenure.Busy, tenure.Closed, tenure.Invalid, tenure.Lost, tenure.Unavailable}
    kinds.add(tenure.asyncio.BatchError)
    assert set(tenure.Error.__subclasses__()) == kinds
    assert [kind for kind in kinds if issubclass(kind, ValueError)] == [tenure.Invalid]


def test_the_package_is_marked_as_typed():
    assert (resources.files(tenure) / "py.typed").is_file()


def test_the_stub_agrees_with_the_native_module():
    stub = ast.parse((resources.files(tenure) / "_native.pyi").read_text())
    assert_agrees(stub, _native)


def assert_agrees(stub, native):
    names = set()
    for node in stub.body:
        if isinstance(node, ast.AnnAssign):
            names.add(node.target.id)
        elif isinstance(node, ast.ClassDef):
            names.add(node.name)
            assert_agrees(node, getattr(native, node.name))
        elif isinstance(node, ast.FunctionDef):
            is_constructor = node.name in {"__init__", "__new__"}
            function = native if is_constructor else getattr(native, node.name)
            declared = [one.arg for one in node.args.args if one.arg not in {"self", "cls"}]
            assert declared == [one for one, _, _ in parameters(function) if one != "self"]
            if not node.name.startswith("_"):
                names.add(node.name)
    assert names == public_members(native).keys()
