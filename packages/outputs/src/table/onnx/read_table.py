# Reads a table as Lockstep does, by the schema in the metadata "table" of model.onnx.
# Parquet needs pyarrow, workbooks need openpyxl, and --encoding needs encodings.json beside this file.
import codecs, datetime, decimal, functools, gzip, itertools, json, math, pathlib, re, shlex, sys, unicodedata

MISSING_NUMBER = re.compile(r"(\?|[-–—]+|\.+|:|n[./]?a\.?|nan|null|none|\\n|<na>|#[^\W\d_]\S*)?", re.I)
MISSING_WORD = re.compile(r"(\?|#N/A)?")
# For each decimal mark, the numbers that have nothing but a sign and that mark. Most cells are such.
PLAIN_NUMBER = {mark: re.compile(rf"-?[0-9]{{1,30}}(?:\{mark}[0-9]+)?(?:e-[0-9]+)?") for mark in ".,"}
normalized = functools.partial(unicodedata.normalize, "NFKC")
compiled = functools.cache(lambda pattern: re.compile(pattern, re.I | re.A))
match = lambda pattern, text: compiled(pattern).fullmatch(text)


def read_inputs(path, schema, classes, encoding=None):
    """The values of each input: numbers, dates in seconds since 1970, or names of categories."""
    separator, positions, rows = find_table(path, schema, encoding)
    columns = dict(enumerate(itertools.zip_longest(*rows, fillvalue="")))
    marks = decimal_marks(columns, separator, dict(zip(positions, schema["inputs"].values())), schema)
    inputs = {}
    for (name, column), position in zip(schema["inputs"].items(), positions):
        cells = list(map(normalized, columns.get(position, [""] * len(rows))))
        mark = marks.get(position, ".")
        if column["type"] == "category":
            known = {each.lower(): each for each in classes[name]} | {each: each for each in classes[name]}
            category = functools.cache(lambda cell: category_in(column, cell, mark, known))
            values, missing = list(map(category, cells)), ""
        else:
            if separator is not None and column["type"] == "number":
                column = {**column, "hasBothMarks": True}
            order = date_order(column, cells) if column["type"] == "date" else None
            # A run that stored no columns takes any unit.
            unit_of = lambda cell: column.get("unit") if "columns" in schema else split_unit(cell)[1]
            number = functools.cache(lambda cell: number_in(column, cell, mark, order, unit_of(cell)))
            is_plain = PLAIN_NUMBER[mark].fullmatch
            values, missing = [float(cell.replace(",", ".")) if not order and is_plain(cell) else number(cell) for cell in cells], math.nan
        unread = [cell for cell, value in zip(cells, values) if value is None]
        read = sum(value is not None and value == value and value != "" for value in values)
        if unread and is_unreadable(unread, read, classes[name] if column["type"] == "category" else None):
            sys.exit(f"The model cannot read the column {column['name']!r} in {len(unread)} of {len(cells)} rows, first {unread[0][:60]!r}."
                     " Write the cells as in training, or empty them if the values are unknown.")
        if unread:
            print(f"The column {column['name']!r} holds values that the model does not know in {len(unread)} of {len(cells)} rows,"
                  f" first {unread[0][:60]!r}. Such cells are read as missing.", file=sys.stderr)
        inputs[name] = [missing if value is None else value for value in values]
    return inputs


def is_unreadable(unread, read, categories):
    """Whether the unread cells are neither new categories, nor among numbers a few words."""
    kinds = len(set(unread))
    if categories is not None:
        characters = lambda name: set(re.sub(r"\d", "0", "".join("A" if each.isupper() else "a" if each.isalpha() else each for each in name)))
        own = characters(unread[0])
        are_new = any(characters(name) == own for name in categories) and ("0" in own or len(categories) > max(5, kinds))
        return min(kinds, len(categories)) > 1 and len(unread) > 9 * read and len(unread) >= min(10, len(categories)) and not are_new
    return len(unread) > read and kinds >= 4 if read else kinds > 1 or bool(re.match(r"[^<>≤≥\d]*\d(?!.*\+$)", unread[0]))


# Files and rows

def find_table(path, schema, encoding):
    """The separator, the position of each input's column, and the rows below titles, names and units."""
    wanted = [column["name"] for column in schema["inputs"].values()]
    every = schema.get("columns", [])
    if path.lower().endswith(".parquet"):
        return None, range(len(wanted)), parquet_rows(path, schema)
    lacking, unnamed = wanted, None
    for separator, rows in readings(path, schema, encoding):
        rows = list(itertools.filterfalse({"", "\x1a"}.issuperset, rows))
        widths = [max(at + 1 for at, cell in enumerate(row) if cell) for row in rows[:100]]
        for at, (row, width) in enumerate(zip(rows, widths)):
            positions = find_columns(wanted, [name or f"column{index + 1}" for index, name in enumerate(row)], every)
            lacking = min(lacking, [name for name, found in zip(wanted, positions) if found is None], key=len)
            # A title may mention the only input.
            is_whole = 2 * sum(other <= width for other in widths) >= len(widths) or len(wanted) > 1
            if None not in positions and is_whole and (schema.get("hasNames", True) or wanted[0] in row):
                # Remarks beside the table are no rows of it.
                below = [each for each in rows[at + 1:] if any(each[:width])]
                return separator, positions, without_headers(path, rows[:at + 1], below, width) or sys.exit(f"{path} has no rows below its header.")
        # Without names, a table has the columns of training in their order, with or without the target.
        for own in (every, [column for column in every if column["role"] != "target"]):
            if own and max(widths, default=0) == len(own) and (len(own) > 1 or separator in (None, " ")):
                data = rows[widths.index(len(own)):]
                if not schema["hasNames"] or 2 * sum(map(is_numeric, data[0])) >= len(own):
                    unnamed = unnamed or (separator, find_columns(wanted, [column["name"] for column in own], every), data)
        # Another separator may still show the names.
        if unnamed and not schema["hasNames"]:
            break
    return unnamed or refuse_lacking(path, lacking)


def refuse_lacking(path, lacking):
    sys.exit(f"{path} lacks columns that the model reads: {', '.join(name if name.isprintable() else repr(name) for name in lacking)}.")


def find_columns(wanted, names, every):
    """Finds columns by name, or else without letter case and punctuation. Equal names are taken in order."""
    bare = lambda name: re.sub(r"[\s_.()\[\]-]", "", normalized(name).lower())
    positions = [None] * len(wanted)
    for key in (str, bare):
        for at, name in enumerate(wanted):
            if positions[at] is None:
                positions[at] = next((index for index, own in enumerate(names) if index not in positions and key(own) == key(name)), None)
    return positions


is_numeric = lambda cell: bool(match(r"[+-]?[.,]*\d[\d.,]*(e[+-]?\d+)?", cell))


def without_units(rows):
    """Leaves out a first row that has words only where all others have numbers."""
    cell_at = lambda row, at: row[at] if at < len(row) else ""
    is_number = lambda cell: is_numeric(cell) or MISSING_NUMBER.fullmatch(cell)
    filled = [at for at, cell in enumerate(rows[0]) if not MISSING_NUMBER.fullmatch(cell)] if len(rows) > 1 else []
    is_unit = lambda at: not is_numeric(rows[0][at]) and is_numeric(cell_at(rows[1], at)) and all(is_number(cell_at(row, at)) for row in rows[1:99])
    return rows[1:] if filled and all(map(is_unit, filled)) else rows


def without_headers(path, header, rows, width):
    """Leaves out units, and the header where it comes again, as in exports that were joined."""
    def key_of(cell):
        cell = cell.removeprefix("\ufeff")
        return (cell[1:-1] if cell[:1] == cell[-1:] == '"' else cell).lower()

    keys_of = lambda row: [*map(key_of, row[:width]), *[""] * (width - len(row))]
    names = keys_of(header[-1])
    above = list(map(keys_of, header))
    start = [row for row in rows[:100] if keys_of(row) not in above]
    start[1:] = [row for row in start[1:] if row != start[0] or len(start) == len(rows[:100])]
    if len(without_units(start)) < len(start):
        header = [*header, start.pop(0)]
    first = keys_of(start[0] if start else [])
    # Among small whole numbers, 0, 1, 2 may be a row.
    if all(match(r"\d{0,2}", key) for key in names + first):
        return rows
    header, known = list(map(keys_of, header)), set(names) - {""}
    beginnings = known | {keys[0] for keys in header}
    # Some tables have the names of their columns as values, such as the boxes that were ticked.
    as_values = len(known.intersection(first))
    fewest = len(known) if as_values or 2 * sum(map(is_numeric, names)) >= width else len(known) // 2 + 1

    def is_data(row):
        if key_of(row[0]) not in beginnings and (len(row) < 2 or key_of(row[1]) not in known):
            return True
        keys = keys_of(row)
        if keys not in header and 2 * as_values <= len(known) and len(known.intersection(keys)) >= max(2, fewest):
            sys.exit(f"{path} has a second header with other columns: {', '.join(row)[:200]!r}. Give the joined tables the same columns in the same order.")
        return keys not in header

    return list(filter(is_data, rows))


def readings(path, schema, encoding):
    """Yields each way to read a file as rows of cells, with its separator."""
    if path.lower().endswith(".xlsx"):
        yield None, sheet_rows(path, schema.get("sheet"))
    else:
        text = text_of(path, encoding)
        for separator in dict.fromkeys([schema.get("separator", ","), "\t", ";", "|", ",", " "]):
            yield separator, split_rows(text, separator)


MARKS = [(codecs.BOM_UTF8, "utf-8-sig"), (codecs.BOM_UTF32_LE, "utf-32"), (codecs.BOM_UTF32_BE, "utf-32"), (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16")]


@functools.cache
def load_encodings():
    return json.loads(pathlib.Path(__file__).with_name("encodings.json").read_text("utf-8"))


def find_encoding(name):
    """Lockstep's description of an encoding. Python's own tables give other characters for some bytes."""
    key = re.sub(r":\d{4}$|[^0-9a-z]", "", re.sub(r"(?<=8)[-_ ]?sig$", "", name.lower()))
    found = next((each for each in load_encodings() if key in each["names"]), None)
    if found is None:
        sys.exit(f"--encoding takes the name of an encoding, such as windows-1252 or cp932, not {name!r}.")
    if "python" not in found and "bytes" not in found:
        sys.exit(f"Python lacks the encoding {name}. Save the table as UTF-8.")
    return found


def decode(data, encoding):
    """Raises UnicodeDecodeError for bytes that the encoding does not have."""
    python = encoding.get("python")
    if python == "iso-2022-jp":
        return decode_escapes(data)
    if python in ("utf-16", "utf-32") and not data.startswith(tuple(mark for mark, _ in MARKS)):
        # Without a mark, UTF-16 has its lower byte first. The upper byte of UTF-32 is always 0.
        python += "-be" if python == "utf-32" and any(data[3::4]) else "-le"
    if python:
        return data.decode(python)
    if not encoding["rows"]:
        return codecs.charmap_decode(data, "strict", encoding["bytes"].replace("\ufffd", "\ufffe"))[0]
    starts = {bytes.fromhex(start).decode("latin1"): row.split(",") for start, row in encoding["rows"].items()}
    table = {start + chr(0x30 + at): text for start, row in starts.items() for at, text in enumerate(row) if text}
    table |= {chr(byte): text for byte, text in enumerate(encoding["bytes"]) if text != "\ufffd"}
    longer = r"[\x81-\xfe]\d[\x81-\xfe]\d|" if "\x81\x35\xf4" in starts else r"\x8f..|" if "\x8f\xb0" in starts else ""

    def character(found):
        text = table.get(found[0]) or len(found[0]) == 4 and found[0].encode("latin1").decode("gb18030", "replace")
        if not text or "\ufffd" in text:
            raise UnicodeDecodeError(encoding["names"][0], data, found.start(), found.end(), "no character")
        return text

    leads = "".join(start for start in starts if len(start) == 1)
    return re.sub(rf"{longer}[{leads}].|[\x80-\xff]", character, data.decode("latin1"), flags=re.A)


def decode_escapes(data):
    """Decodes ISO-2022-JP, whose escapes switch between ASCII, its Japanese form and the parts of EUC-JP."""
    data.decode("ascii")
    parts = [b"(B", *re.split(rb"\x1b(\([BJI]|\$[@B])", data)]
    prefixes = {b"(I": b"\x8e", b"$@": b"", b"$B": b""}
    signs = {b"\\": b"\x0e", b"~": b"\x0f"}
    converted = (re.sub(rb"[!-~]", lambda found: prefixes[escape] + bytes([found[0][0] | 0x80]), part) if escape in prefixes
                 else re.sub(rb"[\\~]", lambda found: signs[found[0]], part) if escape == b"(J" else part
                 for escape, part in zip(parts[::2], parts[1::2]))
    # The control characters that stand for the yen sign and the overline occur in no such text.
    return decode(b"".join(converted), find_encoding("euc-jp")).translate({0x0e: "¥", 0x0f: "‾"})


def text_of(path, encoding):
    with open(path, "rb") as file:
        data = file.read()
    if data[:2] == b"\x1f\x8b":
        data = gzip.decompress(data)
    marked = next((name for mark, name in MARKS if data.startswith(mark)), None)
    named = find_encoding(encoding) if encoding and not marked else {"python": marked or "utf-8"}
    python = named.get("python", "")
    would_differ = python.startswith(("utf-16", "utf-32")) or not (python == "utf-8" or data.isascii())
    if would_differ and not marked and b"\0" not in data and data.decode("utf-8", "ignore").encode() == data:
        sys.exit(f"{path} is valid UTF-8, which {encoding} would garble. Leave out --encoding.")
    try:
        text = decode(data, named)
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        if marked or encoding:
            sys.exit(f"{path}: line {line} is not valid {marked or encoding}. Name the encoding that it was saved in, or save it again as UTF-8.")
        if b"\0" not in data:
            shown = data.split(b"\n")[line - 1].decode("cp1252", "replace").strip()[:200]
            sys.exit(f"{path}: line {line} is not UTF-8. In Windows-1252, which Excel writes in Western Europe and the Americas, it reads {shown!r}."
                     f" If that is wrong, name another encoding. Otherwise: python {shlex.join(sys.argv)} --encoding windows-1252")
        text = "\0"
    if "\0" in text:
        sys.exit(f"{path} has NUL bytes. If it is UTF-16 without a byte-order mark, add --encoding utf-16le.")
    return re.sub(r"\r\n?", "\n", text) + "\n"


def split_rows(text, separator):
    if separator != " " and '"' not in text:
        return [list(map(str.strip, line.split(separator))) for line in text[:-1].split("\n")]
    if separator == " ":
        text = text.replace("\t", " ")
    end = re.escape(separator) + "\n"
    rows, row = [], []
    for quoted, rest, after in re.findall(f' *(?:"([^"]*(?:""[^"]*)*)")?([^{end}]*)([{end}])', text):
        row.append(quoted.replace('""', '"') + rest.strip())
        if after == "\n":
            rows.append(row)
            row = []
    return rows


def cell_of(value):
    if value is None or value != value:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, datetime.datetime):
        if value.utcoffset():
            return value.isoformat(timespec="seconds")[:25]
        return value.strftime("%Y-%m-%dT%H:%M:%S").removesuffix("T00:00:00")
    if isinstance(value, decimal.Decimal):
        return re.sub(r"\.0*$|(\.\d*[1-9])0+$", r"\1", f"{value:f}")
    if isinstance(value, datetime.time):
        return f"1899-12-30T{value:%H:%M:%S}"
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)


def parquet_rows(path, schema):
    """The rows of the model's columns, by the file's own types."""
    import pyarrow.parquet
    try:
        table = pyarrow.parquet.read_table(path, page_checksum_verification=True)
    except (OSError, pyarrow.ArrowInvalid) as error:
        sys.exit(f"{path}: this file cannot be read as Parquet ({error}). Fetch it again.")
    note = lambda key: json.loads((table.schema.metadata or {}).get(key, "{}"))
    features = note(b"huggingface").get("info", {}).get("features", {})
    # fastparquet notes zones only here.
    zones = {each["name"]: (each.get("metadata") or {}).get("timezone") for each in note(b"pandas").get("columns", [])}
    learned = list(schema["inputs"].values())
    positions = find_columns([column["name"] for column in learned], table.column_names, [])
    if None in positions:
        refuse_lacking(path, [column["name"] for column, at in zip(learned, positions) if at is None])
    columns = []
    for column, at in zip(learned, positions):
        name, values = table.column_names[at], table.column(at)
        feature = features.get(name)
        if isinstance(feature, dict) and feature.get("_type") == "ClassLabel":
            labels = {None: "", -1: "", **dict(enumerate(feature["names"]))}
            for label in set(values.to_pylist()) - set(labels):
                sys.exit(f"{path}: the column {name!r} has the label {label}, but its ClassLabel names only the classes 0 to {len(labels) - 3}."
                         " Correct the labels or the names, and give -1 to rows without a class.")
            columns.append([labels[label] for label in values.to_pylist()])
        else:
            columns.append(parquet_cells(values, column, zones.get(name)))
    return list(zip(*columns)) or sys.exit(f"{path} has no rows below its header.")


def parquet_cells(values, learned, zone):
    """Times are written by the clock of their zone, and durations in the unit that the model has learned."""
    import pyarrow
    kind = values.type.value_type if pyarrow.types.is_dictionary(values.type) else values.type
    values = values.cast(kind)
    if pyarrow.types.is_timestamp(kind):
        zone = None if learned.get("isUtc") or not kind.tz else zone if kind.tz == "UTC" and zone else kind.tz
        values = values.cast(pyarrow.timestamp("us", zone), safe=False)
    if not (pyarrow.types.is_duration(kind) or pyarrow.types.is_time(kind)):
        return list(map(cell_of, values.to_pylist()))
    is_clock = pyarrow.types.is_time(kind) and learned["type"] != "number"
    units = ["s", "ms", "us", "ns"]
    places = 3 * (units.index("s" if is_clock else learned.get("timeUnit", kind.unit)) - units.index(kind.unit))
    clock = lambda seconds: f"{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    counts = (count if count is None else decimal.Decimal(count).scaleb(places) for count in values.cast(f"int{kind.bit_width}").to_pylist())
    return [clock(int(count)) if is_clock and count is not None else cell_of(count) for count in counts]


def sheet_rows(path, name):
    """The rows of the sheet that was trained on, or else of the one with the most cells."""
    import openpyxl
    text = lambda cell: "" if cell.data_type == "e" else cell_of(cell.value).strip()
    book = openpyxl.load_workbook(path, data_only=True)
    sheets = {each.title: [list(map(text, row)) for row in each.iter_rows(min_col=each.min_column)] for each in book.worksheets}
    return sheets.get(name) or max(sheets.values(), key=lambda rows: sum(cell != "" for row in rows for cell in row))


# Cells. None stands for one that the model does not know.

def category_in(column, cell, mark, known):
    if (MISSING_NUMBER if column.get("isNumeric") else MISSING_WORD).fullmatch(cell):
        return ""
    whole = match(rf"(-?\d+)\{mark}0+", cell)
    name = (whole[1] if whole else cell)[:256]
    find = lambda text: known.get(text, known.get(text.lower()))
    return find(name) or find(name.removesuffix("."))


def number_in(column, cell, mark, order, unit):
    def parse(text):
        own = mark_in(text) if column.get("hasBothMarks") else None
        return number_of(text, own if own in (".", ",") else mark)

    number = date_of(cell, order) if order else parse(cell)
    days = number_of(cell, mark) if number is None and column.get("isSerial") else None
    if days is not None:
        return math.floor((days - 25569) * 86400 + 0.5)
    if number is None and unit is not None and split_unit(cell, unit)[1] == unit:
        number = parse(split_unit(cell, unit)[0])
    if number is None:
        return math.nan if MISSING_NUMBER.fullmatch(cell) else None
    return number if abs(number) <= 3.4028235e38 else None


GAPS = re.compile(r"^\d{1,3}([\s'’]\d{3}(?!\d))+")


def digits_of(cell):
    """A number without its sign, and without gaps between thousands."""
    return GAPS.sub(lambda found: re.sub(r"\D", "", found[0]), cell[1:] if cell.startswith(("−", "–", "+", "-")) else cell)


def with_sign(cell):
    """Writes a loss of accounting with a sign: (159), $ (159), ($159) or (159) €."""
    found = len(cell) <= 1024 and "(" in cell and match(r"([$€£¥₹]?) *\( *([$€£¥₹]? ?[\d.,][^()]*)\)( *[$€£¥₹%])?", cell)
    return f"-{found[1]}{found[2].strip()}{found[3] or ''}" if found else cell


def number_of(cell, mark):
    cell = with_sign(cell)
    digits, other = digits_of(cell), "," if mark == "." else "."
    found = match(rf"(\d+|\d{{1,3}}(\{other}\d{{3}})+)?(\{mark}\d*)?(e[+-]?\d+)?", digits)
    if not found or not (found[1] or len(found[3] or "") > 1):
        return None
    value = float(digits.replace(other, "").replace(",", "."))
    return -value if cell[0] in "−–-" else value


def mark_in(cell):
    """The decimal mark of a number, or "both" if it could also stand between thousands."""
    digits = digits_of(cell)
    if found := match(r"\d*([.,])\d+(e[+-]?\d+)?", digits):
        return "both" if match(r"[1-9]\d{0,2}[.,]\d{3}", digits) else found[1]
    return "," if match(r"\d{1,3}(\.\d{3})+(,\d*)?", digits) else "." if match(r"\d{1,3}(,\d{3})+(\.\d*)?", digits) else None


def split_unit(cell, known=None):
    """What may be a number, and its unit. The column's known unit needs no space."""
    if len(cell) > 1024 or re.match("[a-zA-Z]", cell):
        return "", None
    cell = with_sign(cell)
    if found := re.fullmatch(r"([−–+-]?)([$€£¥₹])\s*(\S.*\d|\d)", cell):
        return found[1] + found[3], found[2]
    if found := re.fullmatch(r"(.*\d)\s?([$€£¥₹%‰°]\S*|(?<=\s)[^\W\d_]\S*)", cell):
        return found.groups()
    if found := re.fullmatch(r"([$€£¥₹]) *-|- *([$€£¥₹])", cell):
        return "0", found[1] or found[2]
    return (cell.removesuffix(known).rstrip(), known) if known and cell.endswith(known) else ("", None)


def marks_in(cells, expected, unit):
    """The first cell with each decimal mark, or with "both", until one has the expected mark."""
    first = {}
    for cell in cells:
        if ("." in cell or "," in cell) and (mark := mark_in(split_unit(cell, unit)[0] or with_sign(cell))):
            first.setdefault(mark, cell)
            if mark == expected:
                break
    return first


def decimal_marks(columns, separator, learned, schema):
    """The mark by which each of the learned columns reads a number such as 4,500: that of training."""
    if separator is None:
        return {}
    is_other_dialect = separator != (schema.get("separator") or ",")
    usual = next((column for column in learned.values() if "decimal" in column), {})
    # If commas have come to separate the columns, numbers have decimal points.
    expected = {at: "." if is_other_dialect and separator == "," else learned.get(at, usual).get("decimal", ".") for at in {*columns, *learned}}
    found = {at: marks_in(columns.get(at, []), mark, learned.get(at, {}).get("unit")) for at, mark in sorted(expected.items())}
    shown = {at: mark for at, first in found.items() if (mark := next((each for each in (expected[at], ".", ",") if each in first), None))}
    marks = {}
    for at, column in learned.items():
        mark = expected[at]
        # The column that speaks against that mark: this one, or any if none speaks for it.
        witness = at if at in shown or mark in shown.values() else min(shown, default=at)
        marks[at] = shown.get(witness, mark)
        # A table that was saved in another way may have another mark, if the column itself shows that.
        if marks[at] != mark and "both" in found[at] and not (is_other_dialect and witness == at):
            if column["type"] == "number" and not column.get("hasBothMarks"):
                names = {".": "point", ",": "comma"}
                sys.exit(f"The column {column['name']!r} holds {found[at]['both']!r}, whose mark could separate thousands or decimals."
                         f" Its numbers are expected with a decimal {names[mark]}, but {found[witness][marks[at]]!r} has a decimal"
                         f" {names[marks[at]]}. Write all numbers with a decimal {names[mark]}.")
            marks[at] = mark
    return marks


MONTHS = "january february march april may june july august september october november december".split()
TIME = re.compile(r"(?:^|,? +|T)(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,]\d+)?)? ?([ap]m)? ?(?:Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$", re.I | re.A)
WEEKDAY = re.compile(r"^(mon|tue|wed|thu|fri|sat|sun)[a-z]*,? ", re.I)
DAYS = [
    r"(?P<y>\d{4})(?P<mark>[-/.])(?P<m>\d{1,2})(?P=mark)(?P<d>\d{1,2})",
    r"(?P<y>(19|20)\d\d)[-/](?P<m>0\d|1[0-2])",
    r"(?P<y>(19|20)\d\d)(?P<m>\d\d)(?P<d>\d\d)",
    r"(?P<first>\d{1,2})(?P<mark>[-/.])(?P<second>\d{1,2})(?P=mark)(?P<y>\d{4}|\d\d)",
    r"(?P<d>\d{1,2})\.?[ -](?P<m>[a-z]{3,9})\.?,?[ -](?P<y>\d{4}|\d\d)",
    r"(?P<m>[a-z]{3,9})\.? (?P<d>\d{1,2})(st|nd|rd|th)?,? (?P<y>\d{4})",
    r"(?P<m>[a-z]{3,9})[ -](?P<y>\d{4})",
]


def date_of(cell, order):
    """The seconds since 1970 of a date, a time, or both, as they are written: time zones are ignored."""
    if len(cell) > 48:
        return None
    text = WEEKDAY.sub("", cell)
    if text[8:9] == "T":
        text = re.sub(r"^(\d{8}T\d\d)(\d\d)(\d\d)", r"\1:\2:\3", text)
    found = TIME.search(text)
    if not found:
        return day_of(text, order)
    hour, minute, second = int(found[1]), int(found[2]), int(found[3] or 0)
    hours = hour % 12 + 12 * (found[4].lower() == "pm") if found[4] else hour
    day = day_of(text[: found.start()], order) if found.start() > 0 else 0
    return None if day is None or hour > 24 or minute > 59 else day + (hours * 60 + minute) * 60 + second


@functools.cache
def day_of(text, order):
    parts = next((found.groupdict() for pattern in DAYS if (found := match(pattern, text))), None)
    if parts is None:
        return None
    if "first" in parts:
        parts[order[0]], parts[order[1]] = parts["first"], parts["second"]
    year, month = int(parts["y"]), parts["m"].lower()
    if year < 100:
        year += 2000 if year < 69 and len(parts["y"]) == 2 else 1900
    number = int(month) if month.isdigit() else next((at + 1 for at, name in enumerate(MONTHS) if name.startswith(month)), 0)
    try:
        return (datetime.date(year, number, int(parts.get("d", 1))) - datetime.date(1970, 1, 1)).days * 86400
    except ValueError:
        return None


def date_order(column, cells):
    """Whether the day or the month is first: as the file's own dates tell, or else as in training."""
    # Dates that begin with their year tell nothing.
    cells = [cell for cell in cells if not cell[:4].isdigit()]
    both = [(cell, date_of(cell, "dmy"), date_of(cell, "mdy")) for cell in dict.fromkeys(cells)]
    only = {cell: (month is None) - (day is None) for cell, day, month in both}
    lead = sum(only[cell] for cell in cells)
    orders = set(only.values()) - {0}
    either = next((cell for cell, day, month in both if None not in (day, month) and day != month), "")
    by_mark = "dmy" if re.match(r"\d+\.", either) else "mdy"
    trained = by_mark if column.get("isOrderByMark") else column.get("dateOrder")
    # A few dates against the order of training may be typos.
    against = {"dmy": -lead, "mdy": lead}.get(trained, 0)
    open_cells = {cell for cell, day, month in both if None not in (day, month) and day != month}
    is_outvoted = 0 < against <= sum(cell in open_cells for cell in cells)
    is_unusual = trained == "mdy" and not column.get("isMonthFirstWithPoints")
    in_doubt = len(orders) > 1 or is_outvoted if orders else is_unusual if by_mark == "dmy" else trained is None
    if either and in_doubt:
        sys.exit(f"The column {column['name']!r} holds dates such as '{either}', which could have the day or the month first."
                 " Write them as 2021-11-30.")
    if lead != 0:
        return "dmy" if lead > 0 else "mdy"
    return trained or by_mark
