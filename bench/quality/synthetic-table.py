"""Measures tables by what can be learned from them: a classifier is trained on each, and tested on real rows that none of them has seen.

    pip install pandas scikit-learn; python3 bench/quality/synthetic-table.py TARGET TEST.csv TRAIN.csv SYNTHETIC.csv...
"""

import sys
import warnings

import pandas
from sklearn.ensemble import HistGradientBoostingClassifier
from sklearn.metrics import roc_auc_score

# Categories that the test rows lack count as missing.
warnings.simplefilter("ignore")
target, test_path, *paths = sys.argv[1:]
test = pandas.read_csv(test_path)
words = test.select_dtypes(exclude="number").columns.drop(target, errors="ignore")
types = {name: pandas.CategoricalDtype(sorted(test[name].dropna().unique())) for name in words}
print(f"always the commonest class: accuracy {test[target].value_counts(normalize=True).max():.4f}")
for path in paths:
    table = pandas.read_csv(path).dropna(subset=[target])
    inputs = table.columns.drop(target)
    known, asked = (rows[inputs].astype({name: types[name] for name in inputs if name in types}) for rows in (table, test))
    model = HistGradientBoostingClassifier(random_state=0).fit(known, table[target])
    auc = roc_auc_score(test[target], model.predict_proba(asked)[:, 1])
    print(f"{path}: {len(table)} rows, accuracy {model.score(asked, test[target]):.4f}, AUC {auc:.4f}")
