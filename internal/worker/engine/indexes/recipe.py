"""An index type with all its parameters."""

from __future__ import annotations

from dataclasses import dataclass, field

from engine.indexes import definition
from engine.lancelib.descriptions import Parameters

SEED = "seed"  # the model of deltas.py, which is no argument


@dataclass(frozen=True)
class Recipe:
    type: str
    settings: Parameters
    models: Parameters = field(default_factory=dict)  # what is trained already, as arguments of a build

    @property
    def metric(self) -> str:
        return str(self.settings.get("metric", "l2"))

    def arguments(self) -> Parameters:
        models = {name: model for name, model in self.models.items() if name != SEED}
        return definition.arguments(self.type, self.settings) | models
