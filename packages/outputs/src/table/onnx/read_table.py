# Reads a table as Lockstep does, by the schema in the metadata "table" of model.onnx.
# Parquet needs pyarrow, and workbooks need openpyxl.
import codecs, datetime, functools, gzip, itertools, json, math, re, shlex, sys, unicodedata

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
    marks = decimal_marks(columns, separator, schema)
    inputs = {}
    for (name, column), position in zip(schema["inputs"].items(), positions):
        cells = list(map(normalized, columns.get(position, [""] * len(rows))))
        mark = marks.get(position, ".")
        if column["type"] == "category":
            known = {each.lower(): each for each in classes[name]} | {each: each for each in classes[name]}
            category = functools.cache(lambda cell: category_in(column, cell, mark, known))
            values, missing = list(map(category, cells)), ""
        else:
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
    lacking = wanted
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
                return separator, positions, without_units(below) or sys.exit(f"{path} has no rows below its header.")
        # Without names, a table has the columns of training in their order, with or without the target.
        for own in (every, [column for column in every if column["role"] != "target"]):
            if own and max(widths, default=0) == len(own) and (len(own) > 1 or separator in (None, " ")):
                data = rows[widths.index(len(own)):]
                if not schema["hasNames"] or 2 * sum(map(is_numeric, data[0])) >= len(own):
                    return separator, find_columns(wanted, [column["name"] for column in own], every), data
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


def readings(path, schema, encoding):
    """Yields each way to read a file as rows of cells, with its separator."""
    if path.lower().endswith(".parquet"):
        yield None, parquet_rows(path)
    elif path.lower().endswith(".xlsx"):
        yield None, sheet_rows(path, schema.get("sheet"))
    else:
        text = text_of(path, encoding)
        for separator in dict.fromkeys([schema.get("separator", ","), "\t", ";", "|", ",", " "]):
            yield separator, split_rows(text, separator)


MARKS = [(codecs.BOM_UTF8, "utf-8-sig"), (codecs.BOM_UTF32_LE, "utf-32"), (codecs.BOM_UTF32_BE, "utf-32"), (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16")]
# As in browsers, these names stand for the larger encodings that Windows writes under them.
WINDOWS_FORMS = {"iso8859-1": "cp1252", "iso8859-9": "cp1254", "shift_jis": "cp932", "gb2312": "gbk", "euc_kr": "cp949"}


def text_of(path, encoding):
    with open(path, "rb") as file:
        data = file.read()
    if data[:2] == b"\x1f\x8b":
        data = gzip.decompress(data)
    marked = next((name for mark, name in MARKS if data.startswith(mark)), None)
    try:
        name = codecs.lookup(marked or encoding or "utf-8").name
        would_differ = name.startswith(("utf-16", "utf-32")) or not (name.startswith("utf-8") or data.isascii())
        if would_differ and not marked and b"\0" not in data and data.decode("utf-8", "ignore").encode() == data:
            sys.exit(f"{path} is valid UTF-8, which {encoding} would garble. Leave out --encoding.")
        text = data.decode(WINDOWS_FORMS.get(name, name))
    except LookupError:
        sys.exit(f"--encoding takes the name of an encoding, such as windows-1252 or cp932, not {encoding!r}.")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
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
        utc = value.astimezone(datetime.timezone.utc) if value.tzinfo else value
        return utc.strftime("%Y-%m-%dT%H:%M:%S").removesuffix("T00:00:00")
    if isinstance(value, datetime.time):
        return f"1899-12-30T{value:%H:%M:%S}"
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)


def parquet_rows(path):
    import pyarrow.parquet
    table = pyarrow.parquet.read_table(path)
    notes = json.loads((table.schema.metadata or {}).get(b"huggingface", "{}"))
    columns = []
    for name, column in zip(table.column_names, table.columns):
        feature = notes.get("info", {}).get("features", {}).get(name)
        labels = isinstance(feature, dict) and feature.get("_type") == "ClassLabel" and dict(enumerate(feature["names"]))
        columns.append([name, *(labels.get(value, "") if labels else cell_of(value) for value in column.to_pylist())])
    return [list(row) for row in zip(*columns)]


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


def marks_in(cells):
    """The decimal marks that some of the cells certainly have."""
    marks = set()
    is_known = lambda cell: False
    for cell in cells:
        # Most numbers tell nothing new.
        if ("." in cell or "," in cell) and not is_known(cell) and (mark := mark_in(cell)) in PLAIN_NUMBER:
            marks.add(mark)
            is_known = PLAIN_NUMBER[mark].fullmatch
    return marks


def decimal_marks(columns, separator, schema):
    """Each column has the mark of its own numbers, or else of the table's, or else that of training."""
    if separator is None:
        return {}
    own = {at: marks_in(cells) for at, cells in columns.items()}
    seen = set().union(*own.values())
    if len(seen) == 1:
        usual = min(seen)
    elif separator != "," or schema.get("separator") == ",":
        usual = "," if any(column.get("decimal") for column in schema["inputs"].values()) else "."
    else:
        with_units = (split_unit(cell)[0] for cells in columns.values() for cell in set(cells) if "." in cell or "," in cell)
        usual = "," if not seen and marks_in(with_units) == {","} else "."
    return {at: max(marks, default=usual) for at, marks in own.items()}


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
    in_doubt = len(orders) > 1 if orders else trained == "mdy" if by_mark == "dmy" else trained is None
    if either and in_doubt:
        sys.exit(f"The column {column['name']!r} holds dates such as '{either}', which could have the day or the month first."
                 " Write them as 2021-11-30.")
    if lead != 0:
        return "dmy" if lead > 0 else "mdy"
    return by_mark if by_mark == "dmy" else trained or by_mark
