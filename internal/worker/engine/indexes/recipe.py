"""An index type with all its parameters."""

from __future__ import annotations

from dataclasses import dataclass, field

from engine.indexes import definition
from engine.lancelib.descriptions import Parameters

# These models are no arguments of a build.
SEED = "seed"  # see deltas.py
ENDS = "ends"  # see ranges.py


@dataclass(frozen=True)
class Recipe:
    type: str
    settings: Parameters
    models: Parameters = field(default_factory=dict)  # what is trained already, as arguments of a build

    @property
    def metric(self) -> str:
        return str(self.settings.get("metric", "l2"))

    def arguments(self) -> Parameters:
        models = {name: model for name, model in self.models.items() if name not in (SEED, ENDS)}
        return definition.arguments(self.type, self.settings) | models
