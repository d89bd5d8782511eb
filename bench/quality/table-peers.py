"""Compares synthetic tables of Lockstep with those of MST (with privacy) and CTGAN (without), on three tables that statsmodels ships.

    pip install scikit-learn statsmodels smartnoise-synth ctgan; npm run build; python3 bench/quality/table-peers.py DIRECTORY [MAKER...]

Tables that DIRECTORY already has are not made again. MAKER is lockstep, mst or ctgan; `none` only prints the figures.
"""

import itertools
import os
import shutil
import subprocess
import sys
import warnings
from pathlib import Path
from types import SimpleNamespace

import numpy
import pandas
from sklearn.ensemble import HistGradientBoostingClassifier
from sklearn.metrics import roc_auc_score
from statsmodels import datasets

warnings.simplefilter("ignore")
COORDINATOR = Path(__file__).parents[2] / "packages/coordinator/bin/coordinator.js"
SEEDS, ROWS, DELTA, BINS = (1, 2, 3), 5000, 1e-5, 32


def tables():
    """Yields the name of each table, its training and test rows, and the column that a classifier predicts."""
    election = datasets.anes96.load_pandas().data.drop(columns="logpopul")
    affairs = datasets.fair.load_pandas().data.assign(affairs=lambda rows: (rows.affairs > 0).astype(int))
    health = datasets.randhie.load_pandas().data.sample(4000, random_state=0)
    for name, rows, target in ("anes96", election, "vote"), ("fair", affairs, "affairs"), ("randhie", health, "idp"):
        rows = rows.sample(frac=1, random_state=0).round(4)
        rows = rows.astype({column: int for column in rows if (rows[column] % 1 == 0).all()})
        yield name, rows[len(rows) // 5 :], rows[: len(rows) // 5], target


def lockstep(real, epsilon, seed, place):
    real.to_csv(f"{place}.real.csv", index=False)
    shutil.rmtree(place, ignore_errors=True)
    private = ["--epsilon", epsilon] if epsilon else []
    alone = ["--workers", 1, "--shards", 1, "--grid-every", 0, "--metrics-port", 0, "--bind", "tcp://127.0.0.1:0"]
    training = ["--spawn", "--recipe", "table", "--data", f"{place}.real.csv", "--seed", seed, *private, *alone]
    for command in training, ["sample", "--count", ROWS, "--to", place / "rows"]:
        subprocess.run(["node", COORDINATOR, *map(str, command), "--run-dir", place], check=True, capture_output=True)
    # A column that was left out counts as wrong in every row.
    return pandas.read_csv(place / "rows/samples.csv").reindex(columns=real.columns)


def mst(real, epsilon, seed, _place):
    """MST is told each column's values, or else its bounds, without spending anything on them. Lockstep has to find them."""
    from snsynth import Synthesizer
    from snsynth.transform import BinTransformer, LabelTransformer, TableTransformer

    numpy.random.seed(seed)
    columns = [
        LabelTransformer(nullable=False)
        if values.nunique() <= BINS
        else BinTransformer(bins=BINS, lower=float(values.min()), upper=float(values.max()))
        for _, values in real.items()
    ]
    model = Synthesizer.create("mst", epsilon=epsilon, delta=DELTA)
    model.fit(real, transformer=TableTransformer(columns))
    # By default, mbi 1.1.0 draws all columns in one order of the rows, which ties independent ones together.
    estimate = model.synthesizer
    model.synthesizer = SimpleNamespace(synthetic_data=lambda rows: estimate.synthetic_data(rows=rows, method="sample"))
    return model.sample(ROWS)


def ctgan(real, _epsilon, seed, _place):
    from ctgan import CTGAN

    model = CTGAN()
    model.set_random_state(seed)
    model.fit(real, [name for name, values in real.items() if values.nunique() <= BINS])
    return model.sample(ROWS)


def cells(real, made):
    """Numbers both tables by the real one's values, or by its deciles if it has many. An empty cell is -1."""
    values = numpy.unique(real)
    edges = (values[1:] + values[:-1]) / 2 if len(values) <= 10 else numpy.unique(real.quantile(numpy.arange(1, 10) / 10, interpolation="lower"))
    return [numpy.where(each.isna(), -1, numpy.searchsorted(edges, each)) for each in (real, made)]


def error(numbered, size):
    """The mean total variation distance over all sets of `size` columns: the share of rows that would have to change."""
    distances = []
    for names in itertools.combinations(numbered, size):
        real, made = (pandas.DataFrame({name: numbered[name][side] for name in names}).value_counts(normalize=True) for side in (0, 1))
        distances.append(real.sub(made, fill_value=0).abs().sum() / 2)
    return numpy.mean(distances)


def scores(real, test, target, made):
    numbered = {name: cells(real[name], made[name]) for name in real}
    known = made.dropna(subset=[target]).dropna(axis=1, how="all")
    inputs = known.columns.drop(target)
    model = HistGradientBoostingClassifier(random_state=0, early_stopping=True).fit(known[inputs], known[target])
    auc = roc_auc_score(test[target], model.predict_proba(test[inputs])[:, 1])
    return {"columns": error(numbered, 1), "pairs": error(numbered, 2), "accuracy": model.score(test[inputs], test[target]), "auc": auc}


def main(directory, *wanted):
    directory = Path(directory).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    makers = [(lockstep, 1), (mst, 1), (lockstep, 3), (mst, 3), (lockstep, 0), (ctgan, 0)]
    found = [{"table": name, "epsilon": 0, "maker": "real rows", **scores(real, test, target, real)} for name, real, test, target in tables()]
    for seed, (name, real, test, target), (make, epsilon) in itertools.product(SEEDS, tables(), makers):
        place = directory / f"{name}-{make.__name__}-{epsilon}-{seed}"
        rows, seconds = Path(f"{place}.csv"), Path(f"{place}.seconds")
        if not rows.exists() and (not wanted or make.__name__ in wanted):
            before = sum(os.times()[:4])
            made = make(real, epsilon, seed, place)
            seconds.write_text(str(sum(os.times()[:4]) - before))
            made.to_csv(rows, index=False)
        if rows.exists():
            figures = {**scores(real, test, target, pandas.read_csv(rows)), "processor seconds": float(seconds.read_text())}
            found.append({"table": name, "epsilon": epsilon, "maker": make.__name__, **figures})
    groups = pandas.DataFrame(found).groupby(["table", "epsilon", "maker"])
    print(groups.mean().round(3).assign(seeds=groups.size()).to_string())


main(*sys.argv[1:])
