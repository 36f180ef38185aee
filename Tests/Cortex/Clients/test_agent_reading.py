"""How an agent's `open_url` reads documents that are longer than one tool result."""

import html
import html.entities
import re
import unicodedata

from agents import AgentCase, Browsers, pdf
from testbed import size

LINES = [f"Line {number}: ünïcödé and some more words to fill it." for number in range(6000)]
TEXT = "\n".join(LINES)
GAP = re.compile(r"\n\[… (\d+) bytes left out: .* offset (\d+) …\]\n")


def page(marked):
    """A page in the style of Sphinx. More than one result's 48 KiB of text follow `marked`."""
    lines = LINES[:size(1200, 6000)]
    # A browser's time depends on the number of elements.
    step = size(20, 1)
    paragraphs = [f"<p>{' '.join(lines[at:at + step])}</p>" for at in range(0, len(lines), step)]
    paragraphs[len(paragraphs) // 10] = marked
    return "text/html", ("<meta charset=utf-8><title>Types</title>"
                         "<nav><a href=#name>Index</a></nav><main>"
                         f"{''.join(paragraphs)}</main><footer id=legal>Imprint.</footer>")


def first_line(result):
    """Returns the line at which a result that does not start at the beginning starts."""
    return result.partition("come before this part …]\n")[2].partition("\n")[0]


class Sections:
    """What holds both with a browser and without one."""

    options = ("--agent-networks", "127.0.0.1/32", "--rate-limit-per-interval", "100000000",
               # Room for the results of `open_each`, which would otherwise be summarized.
               "--context-tokens", "1000000")

    def serve(self, document):
        """Returns a new URL for a document, because results are cached."""
        path = f"/{self.id()}/{len(self.site.pages)}"
        self.site.pages[path] = document
        return self.site.url + path

    def test_a_fragment_names_an_element(self):
        cases = [
            ('<dl><dt id="str.strip">str.strip()<dd>Strips.</dl>', "str.strip", "str.strip()"),
            ('<section id="b"><h2>Bytes</h2></section>', "b", "## Bytes"),
            ('<span id="index-4"></span><h2>Bytes</h2>', "index-4", "## Bytes"),
            ('<p>See <a name="old"></a>this.</p>', "old", "See this."),
            ('<h2 id="größe">Size</h2>', "gr%C3%B6%C3%9Fe", "## Size"),
            ('<a id="user-content-use" aria-hidden="true"></a><p>Use.', "use", "Use."),
            ("<p>Some rare words.", ":~:text=rare%20words", "Some rare words."),
            ("", "legal", "Imprint.")]
        # An offset of 0 is what a model sends if it fills in every argument.
        results = self.open_each([f"{self.serve(page(marked))}#{fragment}" for marked, fragment, _ in cases], offset=0)
        self.assertEqual([first_line(result) for result in results], [expected for *_, expected in cases])

    def test_an_unknown_fragment_is_reported_and_a_short_page_stays_whole(self):
        long, short = self.open_each([
            self.serve(page("")) + "#missing", self.serve(("text/html", "<p>One.<p id=b>Two.")) + "#b"])
        self.assertIn("was not found", long)
        self.assertIn(LINES[0], long)
        self.assertIn("One.\nTwo.", short)

    def test_invisible_characters_are_removed(self):
        self.assertIn("A cat.", self.open(self.serve(("text/html", "<p>A c&#xE0049;a&#x202E;t."))))


class PagesInABrowser(Sections, AgentCase):
    @classmethod
    def setUpClass(cls):
        browsers = cls.enterClassContext(Browsers("--allow-private-networks"))
        cls.options = (*Sections.options, "--chrome-devtools-protocol-url", browsers.url)
        super().setUpClass()

    def test_a_fragment_names_an_element_that_a_script_adds(self):
        script = "<script>document.write('<p id=late>Added.</p>')</script>"
        self.assertEqual(first_line(self.open(self.serve(page(script)) + "#late")), "Added.")

    def test_a_fragment_names_an_element_whose_case_is_transformed(self):
        results = self.open_each([
            self.serve(page(f"<h2 id=b style='text-transform: {transform}'>Bytes</h2>")) + "#b"
            for transform in ("uppercase", "capitalize", "lowercase")])
        self.assertEqual([first_line(result).lower() for result in results], ["## bytes"] * 3)

    def test_hidden_elements_are_omitted_and_every_named_reference_is_decoded(self):
        result = self.open(self.serve(("text/html", (
            "<p>One &RightArrow;</p><p hidden>x</p><p style='display: none'>x</p>"
            "<p aria-hidden=true>x</p><dialog>x</dialog><p>two."))))
        self.assertIn("One →\ntwo.", result)


class LongDocuments(Sections, AgentCase):
    def test_a_section_comes_with_the_title_of_its_page(self):
        self.assertIn("Types\n", self.open(self.serve(page("")) + "#legal"))

    def test_a_fragment_names_a_place_in_a_text_or_a_pdf(self):
        text = self.serve(("text/plain", TEXT.replace(LINES[4000], "## Getting started!")))
        book = self.serve(("application/pdf", pdf(*["Some words. " * 5 + "\nMore." * 40] * 400, "End.")))
        for url, expected in [
                (f"{text}#L3001", LINES[3000]), (f"{text}#line=3000,3010", LINES[3000]),
                (f"{text}#getting-started", "## Getting started!"), (f"{book}#page=90", "[page 90]")]:
            with self.subTest(url):
                self.assertEqual(first_line(self.open(url)), expected)
        self.assertIn("[page 401]\nEnd.\n[end ", self.open(book))

    def test_reading_on_yields_every_byte_once(self):
        for document in (("text/html", "<p>".join(LINES)), ("text/plain", TEXT)):
            url, read, offset = self.serve(document), "", 0
            self.site.requests.clear()
            while True:
                result = self.open(url, offset=offset)
                part = result[result.index("Line "):result.rindex("\n[end ")]
                if not GAP.search(part):
                    break
                head, omitted, offset, tail = GAP.split(part)
                read += head
                self.assertTrue(TEXT.endswith(tail) and tail)
                self.assertEqual(len((read + tail).encode()) + int(omitted), len(TEXT.encode()))
            self.assertEqual(read + part, TEXT)
            self.assertEqual(len(self.site.requests), 1, "later parts come from the cache")

    def test_the_end_of_a_large_download_is_real_or_marked(self):
        self.assertIn("End.\n[end ", self.open(self.serve(("text/plain", TEXT * 10 + "End."))))
        self.assertIn("not the end", self.open(self.serve(("text/plain", TEXT * 60))))

    def test_counts_stay_right_in_a_small_context(self):
        self.client = self.client.with_options(base_url=self.start("--context-tokens", "2000").url)
        result = self.open(self.serve(("text/plain", TEXT)))
        head, omitted, offset, tail = GAP.split(result.split("\n", 1)[1].rpartition("\n")[0])
        self.assertLess(len(result), 8000)
        self.assertEqual(int(offset), len(head.encode()))
        self.assertEqual(int(offset) + int(omitted) + len(tail.encode()), len(TEXT.encode()))


class Characters(AgentCase):
    # A word in each encoding of the WHATWG standard, with a label that browsers know and Python's codec.
    WORDS = {
        "привет": "ibm866 cyrillic:iso8859_5 koi:koi8_r x-cp1251:cp1251 x-mac-ukrainian:mac_cyrillic",
        "їжак": "koi8-ru:koi8_u",
        "žluťoučký": "l2:iso8859_2 x-cp1250:cp1250", "ĉapelo": "l3:iso8859_3",
        "ķēniņš": "l4:iso8859_4 l6:iso8859_10 iso885913:iso8859_13 cp1257",
        "سلام": "arabic:iso8859_6 cp1256", "γειά": "greek:iso8859_7 cp1253", "שלום": "visual:iso8859_8 logical:iso8859_8 cp1255",
        "ŵyr": "iso885914:iso8859_14", "œuf€": "l9:iso8859_15 latin1:cp1252 mac:mac_roman x-user-defined:cp1252",
        "țară": "iso-8859-16",
        "สวัสดี": "tis-620:cp874", "ışık": "l5:cp1254", "đưa": "cp1258", "한국어똠": "korean:cp949",
        "中文字": "chinese:gbk gb18030 cn-big5:big5", "日本語": "x-euc-jp:euc_jp csiso2022jp:iso2022_jp ms932:cp932",
        "a😀é": "unicode11utf8:utf_8 ucs-2:utf_16_le unicodefffe:utf_16_be"}

    def read(self, pages):
        for number, page in enumerate(pages):
            self.site.pages[f"/{number}"] = page
        return [self.open(f"{self.site.url}/{number}").split("\n")[1:-1] for number in range(len(pages))]

    def test_every_encoding(self):
        cases = [(word, name.split(":")[0], name.split(":")[-1]) for word, names in self.WORDS.items() for name in names.split()]
        self.assertEqual(len(cases), 39)
        pages = [(f"text/html; charset={label}", f"<p>{word}".encode(codec)) for word, label, codec in cases]
        for (word, label, _), [line] in zip(cases, self.read(pages), strict=True):
            self.assertEqual(unicodedata.normalize("NFC", line), word, label)

    def test_an_unknown_character_does_not_garble_the_text_after_it(self):
        pages = [("text/html; charset=iso-2022-jp", b"\x1b$B\x29\x21F|K\\\x1b(B"),
                 ("text/html; charset=euc-jp", b"\xa9\xa1" + "日本".encode("euc_jp"))]
        self.assertEqual(self.read(pages), 2 * [["\ufffd日本"]])

    def test_every_named_character_reference(self):
        visible = [name for name, text in html.entities.html5.items()
                   if not any(each.isspace() or unicodedata.category(each) == "Cf" or each == "\ufe00" for each in text)]
        [lines] = self.read([("text/html", "".join(f"<p>&{name} ." for name in visible))])
        self.assertEqual(lines, [html.unescape(f"&{name} .") for name in visible])
