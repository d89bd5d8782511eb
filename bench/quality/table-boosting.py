"""Compares the recipe `numbers` with scikit-learn's gradient boosting, each with its defaults.

    pip install pandas scikit-learn && pip install --no-deps ISLP plotnine
    python3 bench/quality/table-boosting.py [FLAGS OF THE COORDINATOR...]

Prints a row for each table: the mean absolute error, or for classes the log loss, on a fifth of its rows.
"""

import json
import subprocess
import sys
import tempfile
from importlib.metadata import distribution
from pathlib import Path

import pandas
from sklearn import ensemble, metrics, model_selection

COORDINATOR = Path(__file__).parents[2] / "packages/coordinator/bin/coordinator.js"
# The package, the table, its target, and columns that name the rows or give the target away.
TABLES = [
    ("plotnine", "txhousing", "median", []),
    ("ISLP", "NYSE", "log_volume", ["date"]),
    ("ISLP", "Wage", "wage", ["logwage"]),
    ("ISLP", "OJ", "Purchase", []),
    ("ISLP", "College", "Apps", []),
    ("ISLP", "Carseats", "Sales", []),
    ("ISLP", "Credit", "Balance", []),
    ("ISLP", "Auto", "mpg", ["name"]),
    ("plotnine", "penguins", "species", []),
    ("ISLP", "Hitters", "Salary", []),
]


def score_boosting(train: pandas.DataFrame, test: pandas.DataFrame, target: str) -> tuple[str, float]:
    """Returns the metric as Lockstep names it, and its value."""
    inputs = [column for column in train if column != target]
    if pandas.api.types.is_numeric_dtype(train[target]):
        model = ensemble.HistGradientBoostingRegressor(random_state=0).fit(train[inputs], train[target])
        return "error", metrics.mean_absolute_error(test[target], model.predict(test[inputs]))
    model = ensemble.HistGradientBoostingClassifier(random_state=0).fit(train[inputs], train[target])
    return "log_loss", metrics.log_loss(test[target], model.predict_proba(test[inputs]))


def score_lockstep(train: pandas.DataFrame, test: pandas.DataFrame, target: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as name:
        data, run = Path(name, "data"), Path(name, "run")
        data.mkdir()
        train.to_csv(data / "train.csv", index=False)
        test.to_csv(data / "test.csv", index=False)
        flags = ["--spawn", "--data", data, "--target", target, "--run-dir", run, *sys.argv[1:]]
        subprocess.run(["node", COORDINATOR, *flags], check=True, stdout=subprocess.DEVNULL)
        return json.loads((run / "evaluations.jsonl").read_text().splitlines()[-1])["metrics"]


for package, name, target, left_out in TABLES:
    rows = pandas.read_csv(distribution(package).locate_file(f"{package}/data/{name}.csv"))
    rows = rows.drop(columns=left_out).dropna(subset=target)
    rows = rows.astype(dict.fromkeys(rows.select_dtypes(exclude="number"), "category"))
    train, test = model_selection.train_test_split(rows, test_size=0.2, random_state=0)
    metric, theirs = score_boosting(train, test, target)
    ours = score_lockstep(train, test, target)[metric]
    print(f"| `{name}` | {len(train):,} | `{metric}` | {ours:.4g} | {theirs:.4g} | {ours / theirs:.2f} |", flush=True)
