#!/usr/bin/env python3
"""Records documents.zip: files that LibreOffice and Python's libraries write, for file_text_test.py.

    apt-get install libreoffice-writer libreoffice-calc libreoffice-impress
    pip install python-docx python-pptx openpyxl xlsxwriter odfpy ebooklib
"""
import datetime
import os
import pathlib
import subprocess
import tempfile
import zipfile

SAMPLES = pathlib.Path(__file__).with_name("documents.zip")
LETTERS = "python.docx letter.docx letter.odt letter.fodt letter.rtf letter.pdf letter.epub"
SHEETS = "openpyxl.xlsx xlsxwriter.xlsx sheet.xlsx sheet.ods"
SLIDES = "python.pptx slides.pptx slides.odp"
# Queries, and the files that show their words. "unseen" is in none.
SHOWN = {
    'Donaudampfschiff Новгород 预算 "first second" "left right" INV-2024-0417': LETTERS,
    "letterhead": LETTERS.removesuffix(" letter.epub"),
    'Gläubiger Quartal "Müller 4711" 2024-03-15 0.3 overdue': SHEETS,
    "textbox": "xlsxwriter.xlsx",
    '"Roadmap" "milestone launch" whisper cellword grouped': SLIDES,
    'odfpy "two words" footnoted': "odfpy.odt",
    "Moby Ishmael harpoon": "ebooklib.epub",
}


def write_letter():
    import docx
    document = docx.Document()
    document.sections[0].header.paragraphs[0].text = "Letterhead"
    paragraph = document.add_paragraph("Donau")
    paragraph.add_run("dampf").bold = True
    paragraph.add_run("schiff Новгород 预算 first\nsecond\tINV-2024-0417")
    for cell, text in zip(document.add_table(1, 2).rows[0].cells, ("left", "right"), strict=True):
        cell.text = text
    document.save("python.docx")


def write_sheets():
    import openpyxl
    import openpyxl.comments
    import xlsxwriter
    row = ["Müller", 4711, datetime.date(2024, 3, 15), 0.1 + 0.2]
    book = openpyxl.Workbook()
    book.active.append(["Gläubiger"])
    book.active["A1"].comment = openpyxl.comments.Comment("overdue", "")
    book.create_sheet("Quartal").append(row)
    book.save("openpyxl.xlsx")
    with xlsxwriter.Workbook("xlsxwriter.xlsx", {"date_1904": True, "default_date_format": "d.m.yy"}) as book:
        sheet = book.add_worksheet("Quartal")
        sheet.write_rich_string("A1", "Gläu", book.add_format({"bold": True}), "biger")
        sheet.write_row("A2", row)
        sheet.write_comment("A1", "overdue")
        sheet.write_formula("A3", '=IF(1,"","unseen")', None, "")
        sheet.insert_textbox("C5", "textbox")


def write_slides():
    import pptx
    deck = pptx.Presentation()
    slide = deck.slides.add_slide(deck.slide_layouts[1])
    slide.shapes.title.text = "Roadmap"
    slide.placeholders[1].text = "milestone\nlaunch"
    slide.notes_slide.notes_text_frame.text = "whisper"
    shapes = deck.slides.add_slide(deck.slide_layouts[6]).shapes
    shapes.add_table(1, 1, 0, 0, 2_000_000, 500_000).table.cell(0, 0).text = "cellword"
    shapes.add_group_shape().shapes.add_textbox(0, 900_000, 2_000_000, 500_000).text = "grouped"
    deck.slide_master.placeholders[0].text = "unseen"
    deck.save("python.pptx")


def write_others():
    from ebooklib import epub
    from odf import opendocument, text
    document = opendocument.OpenDocumentText()
    paragraph, note, body = text.P(text="odfpy two"), text.Note(noteclass="footnote"), text.NoteBody()
    paragraph.addElement(text.S(c=2))
    paragraph.addText("words")
    note.addElement(text.NoteCitation(text="1"))
    body.addElement(text.P(text="footnoted"))
    note.addElement(body)
    paragraph.addElement(note)
    document.text.addElement(paragraph)
    document.save("odfpy.odt")
    book = epub.EpubBook()
    book.set_title("Moby")
    book.spine = [book.add_item(epub.EpubHtml(file_name=f"text/{word}.xhtml", content=f"<p>{word}</p>"))
                  for word in ("Ishmael", "harpoon")]
    epub.write_epub("ebooklib.epub", book)


def main():
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as profile:
        os.chdir(folder)
        for write in write_letter, write_sheets, write_slides, write_others:
            write()
        for source, *targets in (names.split() for names in (LETTERS, SHEETS.replace("xlsxwriter.xlsx", ""), SLIDES)):
            for target in map(pathlib.Path, targets):
                subprocess.run(["soffice", f"-env:UserInstallation=file://{profile}", "--headless", "--convert-to",
                                target.suffix[1:], "--outdir", profile, source], check=True)
                target.write_bytes(pathlib.Path(profile, source).with_suffix(target.suffix).read_bytes())
        with zipfile.ZipFile(SAMPLES, "w", zipfile.ZIP_DEFLATED) as samples:
            for name in sorted(os.listdir()):
                samples.write(name)


if __name__ == "__main__":
    main()
