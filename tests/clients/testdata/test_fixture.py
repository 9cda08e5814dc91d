"""Runs under pytest, which finds the fixture through the installed package."""

import holt
import pytest


@pytest.fixture
def holt_options():
    return {"seed": {"source": "options"}}


@pytest.mark.parametrize("attempt", range(2))
def test_each_test_has_its_own_server(holt_server, attempt):
    with holt.Client.from_env() as client:
        assert client.get("/source").text == "options"
        client.create("/once", str(attempt))


@pytest.mark.holt(seed={"source": "marker"})
def test_a_marker_overrides_the_options(holt_server):
    assert holt_server.client().get("/source").text == "marker"
