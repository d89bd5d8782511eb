"""
chat-templates.py: prints the folder of the published templates that come with TRL, if it is installed.
chat-templates.py CHATS.jsonl MODEL...: for each model a line, with what transformers writes for each answer of each chat.
"""
import importlib.util
import json
import sys
from pathlib import Path

if len(sys.argv) == 1:
    trl = importlib.util.find_spec("trl")
    print(Path(trl.origin).parent / "chat_templates" if trl else "")
    sys.exit()

from jinja2 import TemplateError
from transformers.utils.chat_template_utils import render_jinja_template

chats = [json.loads(line) for line in Path(sys.argv[1]).read_text().split("\n") if line]
for model in sys.argv[2:]:
    config = json.loads((Path(model) / "tokenizer_config.json").read_text())

    def written(chat, end, asks):
        try:
            return render_jinja_template([chat["messages"][:end]], tools=chat.get("tools"), add_generation_prompt=asks, date_string="26 Jul 2024", **config)[0][0]
        except TemplateError:
            # Gemma's template refuses the results of tools.
            return None

    def answers(chat):
        turns = [turn for turn, message in enumerate(chat["messages"]) if message["role"] == "assistant" and message.get("weight") != 0]
        return [{"prompt": written(chat, turn, True), "whole": written(chat, turn + 1, False)} for turn in turns]

    print(json.dumps([answers(chat) for chat in chats]))
