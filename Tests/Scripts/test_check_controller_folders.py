"""scripts/check/controller-folders must report each forbidden use, and nothing else. `make lint` also runs these tests."""

import pathlib
import runpy
import tempfile
import unittest

SCRIPT = runpy.run_path(pathlib.Path(__file__).resolve().parents[2] / "scripts/check/controller-folders")
TABLE = f"{SCRIPT['HEADER']}\n| --- | --- | --- |\n| `Facts` | facts | |\n| `Report` | words | `Facts` |\n\nText.\n"
FILES = {"Facts/View.swift": "struct View {}", "Report/Wording.swift": "struct Wording { let view: View }",
         "Pass.swift": "struct Pass { let wording: Wording }"}


class CheckControllerFolders(unittest.TestCase):
    def errors(self, files):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            texts = {f"{SCRIPT['MODULE']}/{name}": text for name, text in (FILES | files).items()}
            for name, text in (texts | {SCRIPT["PAGE"]: TABLE}).items():
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                (root / name).write_text(text)
            return SCRIPT["violations"](root)

    def test_comments_strings_and_nested_types_are_no_use(self):
        code = '/// See Wording.\nstruct A {\n  enum Pass {}\n  let a = "Wording" }'
        self.assertEqual(self.errors({"Facts/A.swift": code}), [])

    def test_a_use_against_the_table_is_reported(self):
        for code in ("let a = Wording()", "let a: Pass", 'let a = "\\(Wording.text)"'):
            (error,) = self.errors({"Facts/A.swift": code})
            self.assertIn("Facts/A.swift: uses", error)

    def test_a_folder_without_a_row_is_reported(self):
        (error,) = self.errors({"Other/A.swift": ""})
        self.assertIn("missing from the table", error)
