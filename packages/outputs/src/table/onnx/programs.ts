import { readFileSync } from 'node:fs';
import { printRowInPython } from '../../common/csv-lines.ts';
import { packageFile } from '../../common/package-file.ts';
import { exportEncodings } from './encodings.ts';

/**
 * Reads read_table.py, which turns the cells of a table into the inputs of an exported model by the
 * schema in its metadata. It follows packages/data/src/tables, function by function, and
 * test/onnx/tables.test.ts holds the two together.
 */
function readTableProgram(): string {
  return readFileSync(packageFile('src/table/onnx/read_table.py'), 'utf8');
}

/** The programs beside a model that reads a table. `answers` turns its outputs into rows. */
export const tablePrograms = (answers: string): Record<string, string> => ({
  'read_table.py': readTableProgram(),
  'encodings.json': exportEncodings(),
  'predict.py': `# Predicts for the rows of a table, as 'coordinator predict' does. read_table.py beside it reads the cells.
#   pip install onnxruntime && python predict.py new.csv
import argparse, gc, json, pathlib, re, sys
import numpy, onnxruntime
from read_table import read_inputs

parser = argparse.ArgumentParser()
parser.add_argument("table")
parser.add_argument("--encoding", help="of a table that is not UTF-8 and has no byte-order mark, such as windows-1252")
arguments = parser.parse_args()
# All rows are kept until the end, and the collector would go through them again and again.
gc.disable()

session = onnxruntime.InferenceSession(pathlib.Path(__file__).parent / "model.onnx")
${answers}

${printRowInPython}

metadata = session.get_modelmeta().custom_metadata_map
columns = read_inputs(arguments.table, json.loads(metadata["table"]), json.loads(metadata["classes"]), arguments.encoding)
types = {"tensor(string)": object, "tensor(double)": "float64", "tensor(float)": "float32", "tensor(int32)": "int32"}
outputs = session.run(None, {each.name: numpy.array(columns[each.name], types[each.type]) for each in session.get_inputs()})
print_row(names)
for row in answers(outputs):
    print_row(row)
`,
});
